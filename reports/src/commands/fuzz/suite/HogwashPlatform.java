import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the classes in its arguments on the JUnit Platform. */
public final class HogwashPlatform implements TestExecutionListener {
    public static void main(String[] classes) {
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request();
        for (String name : classes) request.selectors(DiscoverySelectors.selectClass(name));
        request.filters((PostDiscoveryFilter) test -> {
            TestSource source = test.getSource().orElse(null);
            MethodSource method = source instanceof MethodSource ? (MethodSource) source : null;
            return FilterResult.includedIf(method == null || HogwashTests.isWanted(method.getClassName(), method.getMethodName()));
        });
        String groups = System.getProperty("hogwash.groups");
        String excluded = System.getProperty("hogwash.excludegroups");
        if (groups != null) request.filters(TagFilter.includeTags(groups.split(",")));
        if (excluded != null) request.filters(TagFilter.excludeTags(excluded.split(",")));
        LauncherFactory.create().execute(request.build(), new HogwashPlatform());
        System.exit(0);
    }

    private static String name(TestIdentifier test) {
        TestSource source = test.getSource().orElse(null);
        String own = test.getLegacyReportingName().replace("()", "").replace('\n', ' ');
        if (source instanceof MethodSource) return ((MethodSource) source).getClassName() + "#" + own;
        return source instanceof ClassSource && test.isTest() ? ((ClassSource) source).getClassName() + "#" + own : own;
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) HogwashTests.report(name(test), "begin", "");
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        HogwashTests.report(name(test), "skip", reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Throwable error = result.getThrowable().orElse(new AssertionError());
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            HogwashTests.fail(name(test), error);
        } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            HogwashTests.report(name(test), "skip", error.getMessage());
        } else if (test.isTest()) {
            HogwashTests.report(name(test), "pass", "");
        }
    }
}
