import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.junit.platform.engine.Filter;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs the classes in its arguments on the JUnit Platform. */
public final class HogwashPlatform implements TestExecutionListener {
    private TestPlan plan;

    public static void main(String[] classes) throws Exception {
        HogwashTests.start();
        LauncherDiscoveryRequestBuilder request = LauncherDiscoveryRequestBuilder.request();
        for (String name : HogwashTests.ordered(classes)) request.selectors(DiscoverySelectors.selectClass(name));
        request.filters((PostDiscoveryFilter) test -> {
            TestSource source = test.getSource().orElse(null);
            MethodSource method = source instanceof MethodSource ? (MethodSource) source : null;
            return FilterResult.includedIf(method == null || HogwashTests.isWanted(method.getClassName(), method.getMethodName()));
        });
        Object provider = provider(classes);
        request.filters((Filter<?>[]) field(provider, "filters"));
        ((Map<?, ?>) field(provider, "configurationParameters")).forEach((key, value) -> request.configurationParameter((String) key, (String) value));
        List<TestExecutionListener> listeners = HogwashTests.listeners(TestExecutionListener.class);
        listeners.add(0, new HogwashPlatform());
        LauncherFactory.create().execute(request.build(), listeners.toArray(new TestExecutionListener[0]));
        System.exit(0);
    }

    /** Surefire's own provider, which turns its settings into JUnit's filters and parameters. */
    private static Object provider(String[] classes) throws ReflectiveOperationException {
        Constructor<?> make = HogwashTests.ofSurefire("junitplatform.JUnitPlatformProvider").getConstructors()[0];
        ClassLoader loader = HogwashPlatform.class.getClassLoader();
        Map<String, String> settings = HogwashTests.settings();
        return make.newInstance(Proxy.newProxyInstance(loader, make.getParameterTypes(), (self, method, arguments) -> {
            switch (method.getName()) {
                case "getProviderProperties": return settings;
                case "getTestClassLoader": return loader;
                case "getTestRequest": return testRequest(method.getReturnType().getConstructors()[0]);
                case "getScanResult":
                    return HogwashTests.ofSurefire("util.DefaultScanResult").getConstructor(List.class).newInstance(Arrays.asList(classes));
                default: return method.getReturnType() == boolean.class ? false : null;
            }
        }));
    }

    /** Each version of Surefire has other arguments beside `-Dtest`, and none of those matters. */
    private static Object testRequest(Constructor<?> make) throws ReflectiveOperationException {
        Object requested = HogwashTests.requested();
        return make.newInstance(
                Arrays.stream(make.getParameterTypes()).map(type -> type.isInstance(requested) ? requested : type == int.class ? 0 : null).toArray());
    }

    private static Object field(Object owner, String name) throws ReflectiveOperationException {
        Field field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(owner);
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
            reportBelow(test, "done");
        } else if (result.getStatus() == TestExecutionResult.Status.ABORTED) {
            HogwashTests.report(name(test), "skip", error.getMessage());
            reportBelow(test, "done");
        } else {
            HogwashTests.report(name(test), test.isTest() ? "pass" : "done", "");
        }
    }
}
