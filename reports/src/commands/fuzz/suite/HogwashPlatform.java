import java.io.IOException;
import java.io.StringReader;
import java.util.List;
import java.util.Properties;
import org.junit.platform.engine.ConfigurationParameters;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.EngineFilter;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TagFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the classes in its arguments on the JUnit Platform. */
public final class HogwashPlatform implements TestExecutionListener {
    private static final String REVERSE = "org.apache.maven.surefire.junitplatform.ReverseOrdering";

    private TestPlan plan;

    public static void main(String[] classes) throws Exception {
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request();
        for (String name : HogwashTests.ordered(classes)) request.selectors(DiscoverySelectors.selectClass(name));
        request.filters((PostDiscoveryFilter) test -> {
            TestSource source = test.getSource().orElse(null);
            MethodSource method = source instanceof MethodSource ? (MethodSource) source : null;
            return FilterResult.includedIf(method == null || HogwashTests.isWanted(method.getClassName(), method.getMethodName()));
        });
        String groups = HogwashTests.setting("groups");
        String excluded = HogwashTests.setting("excludegroups");
        if (groups != null) request.filters(TagFilter.includeTags(groups.split(",")));
        if (excluded != null) request.filters(TagFilter.excludeTags(excluded.split(",")));
        String engines = HogwashTests.setting("includejunit5engines");
        String otherEngines = HogwashTests.setting("excludejunit5engines");
        if (engines != null) request.filters(EngineFilter.includeEngines(engines.split(",")));
        if (otherEngines != null) request.filters(EngineFilter.excludeEngines(otherEngines.split(",")));
        configure(request);
        List<TestExecutionListener> listeners = HogwashTests.listeners(TestExecutionListener.class);
        listeners.add(0, new HogwashPlatform());
        LauncherFactory.create().execute(request.build(), listeners.toArray(new TestExecutionListener[0]));
        System.exit(0);
    }

    /** Gives JUnit the parameters that Surefire would. */
    private static void configure(LauncherDiscoveryRequestBuilder request) throws IOException {
        Properties all = new Properties();
        for (String key : System.getProperties().stringPropertyNames()) {
            if (key.startsWith("hogwash.junit.") || key.startsWith("hogwash.testng.")) {
                all.setProperty(key.substring("hogwash.".length()), System.getProperty(key));
            }
        }
        all.load(new StringReader(System.getProperty("hogwash.configurationParameters", "")));
        for (String key : all.stringPropertyNames()) request.configurationParameter(key, all.getProperty(key));
        // Since 3.6, Surefire also orders the methods.
        if (HogwashPlatform.class.getResource("/" + REVERSE.replace('.', '/') + ".class") == null) return;
        String order = HogwashTests.setting("runOrder");
        String api = "org.junit.jupiter.api.";
        if (order.equals("random")) order(request, api + "MethodOrderer$Random", api + "ClassOrderer$Random");
        if (order.equals("alphabetical")) order(request, api + "MethodOrderer$MethodName", api + "ClassOrderer$ClassName");
        if (order.equals("reversealphabetical")) order(request, REVERSE + "$ReverseMethodOrder", REVERSE + "$ReverseClassOrder");
    }

    private static void order(LauncherDiscoveryRequestBuilder request, String ofMethods, String ofClasses) {
        ConfigurationParameters known = request.build().getConfigurationParameters();
        String methods = "junit.jupiter.testmethod.order.default";
        String classes = "junit.jupiter.testclass.order.default";
        request.configurationParameter(methods, known.get(methods).orElse(ofMethods));
        request.configurationParameter(classes, known.get(classes).orElse(ofClasses));
    }

    private static String name(TestIdentifier test) {
        TestSource source = test.getSource().orElse(null);
        String own = test.getLegacyReportingName().replace("()", "").replace('\n', ' ');
        if (source instanceof MethodSource) return ((MethodSource) source).getClassName() + "#" + own;
        return source instanceof ClassSource && test.isTest() ? ((ClassSource) source).getClassName() + "#" + own : own;
    }

    /** Reports all that is below `test` with this step. */
    private void reportBelow(TestIdentifier test, String step) {
        for (TestIdentifier below : plan.getDescendants(test)) HogwashTests.report(name(below), step, "");
    }

    @Override
    public void testPlanExecutionStarted(TestPlan plan) {
        this.plan = plan;
        for (TestIdentifier engine : plan.getRoots()) reportBelow(engine, "list");
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) HogwashTests.report(name(test), "begin", "");
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        HogwashTests.report(name(test), "skip", reason);
        reportBelow(test, "done");
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        Throwable error = result.getThrowable().orElse(new AssertionError());
        if (result.getStatus() == TestExecutionResult.Status.FAILED) {
            HogwashTests.fail(name(test), error);
        } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            HogwashTests.report(name(test), "skip", error.getMessage());
            reportBelow(test, "done");
        } else {
            HogwashTests.report(name(test), test.isTest() ? "pass" : "done", "");
        }
    }
}
