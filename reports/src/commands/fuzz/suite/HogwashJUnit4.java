import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import org.junit.runner.Description;
import org.junit.runner.JUnitCore;
import org.junit.runner.Request;
import org.junit.runner.RunWith;
import org.junit.runner.Runner;
import org.junit.runner.manipulation.Filter;
import org.junit.runner.manipulation.NoTestsRemainException;
import org.junit.runner.notification.Failure;
import org.junit.runner.notification.RunListener;

/** Runs the classes in its arguments with JUnit 4. */
public final class HogwashJUnit4 extends RunListener {
    private final Set<Description> ended = Collections.synchronizedSet(new HashSet<>());

    public static void main(String[] classes) throws Exception {
        HogwashTests.start();
        JUnitCore core = new JUnitCore();
        core.addListener(new HogwashJUnit4());
        HogwashTests.listeners(RunListener.class).forEach(core::addListener);
        for (String name : classes) HogwashTests.report(name, "list", "");
        for (String name : HogwashTests.ordered(classes)) {
            Class<?> type = Class.forName(name, false, HogwashJUnit4.class.getClassLoader());
            if (hasTests(type)) run(core, Request.aClass(type).getRunner());
            HogwashTests.report(name, "done", "");
        }
        System.exit(0);
    }

    private static void run(JUnitCore core, Runner runner) throws ReflectiveOperationException {
        try {
            new Chosen().apply(runner);
            core.run(runner);
        } catch (NoTestsRemainException none) {
            // Other classes have the chosen tests.
        }
    }

    /** Surefire lists classes by their names alone. */
    private static boolean hasTests(Class<?> type) {
        boolean has = type.isAnnotationPresent(RunWith.class) || junit.framework.Test.class.isAssignableFrom(type);
        for (Class<?> own = type; own != null; own = own.getSuperclass()) {
            for (Method method : own.getDeclaredMethods()) {
                has |= method.isAnnotationPresent(org.junit.Test.class) || method.getName().equals("suite") && Modifier.isStatic(method.getModifiers());
            }
        }
        return has && !Modifier.isAbstract(type.getModifiers());
    }

    private static final class Chosen extends Filter {
        private final Object requested = HogwashTests.requested();
        private final Filter groups;

        Chosen() throws ReflectiveOperationException {
            if (HogwashTests.setting("groups") == null && HogwashTests.setting("excludegroups") == null) {
                groups = Filter.ALL;
                return;
            }
            Class<?> type = HogwashTests.ofSurefire("common.junit48.FilterFactory");
            Object factory = type.getConstructor(ClassLoader.class).newInstance(type.getClassLoader());
            groups = (Filter) type.getMethod("createGroupFilter", Map.class).invoke(factory, HogwashTests.settings());
        }

        /** Surefire has chosen the classes itself. */
        private boolean isRequested(Description test) {
            try {
                Class<?> type = requested.getClass();
                Method shouldRun = type.getMethod("shouldRun", String.class, String.class);
                return !(Boolean) type.getMethod("hasMethodPatterns").invoke(requested)
                        || (Boolean) shouldRun.invoke(requested, test.getClassName().replace('.', '/') + ".class", test.getMethodName());
            } catch (ReflectiveOperationException unknown) {
                throw new IllegalStateException(unknown);
            }
        }

        @Override
        public boolean shouldRun(Description test) {
            if (test.getMethodName() == null) return test.isTest() || test.getChildren().stream().anyMatch(this::shouldRun);
            return groups.shouldRun(test) && isRequested(test) && HogwashTests.isWanted(test.getClassName(), test.getMethodName());
        }

        @Override
        public String describe() {
            return "the tests that hogwash has chosen";
        }
    }

    private static String name(Description test) {
        String method = test.getMethodName();
        return test.getClassName() + (method == null ? "" : "#" + method.replace('\n', ' '));
    }

    @Override
    public void testStarted(Description test) {
        ended.remove(test);
        HogwashTests.report(name(test), "begin", "");
    }

    @Override
    public void testFailure(Failure failure) {
        ended.add(failure.getDescription());
        HogwashTests.fail(name(failure.getDescription()), failure.getException());
    }

    @Override
    public void testAssumptionFailure(Failure failure) {
        if (ended.add(failure.getDescription())) HogwashTests.report(name(failure.getDescription()), "skip", failure.getMessage());
    }

    @Override
    public void testIgnored(Description test) {
        HogwashTests.report(name(test), "skip", "");
    }

    @Override
    public void testFinished(Description test) {
        if (ended.add(test)) HogwashTests.report(name(test), "pass", "");
    }
}
