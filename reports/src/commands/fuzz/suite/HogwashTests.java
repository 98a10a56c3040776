import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** Reports each test to hogwash as a fact, and says which tests are to run. */
final class HogwashTests {
    // Tests may replace System.err.
    private static final PrintStream OUTPUT = new PrintStream(new FileOutputStream(FileDescriptor.err), true);
    private static final List<String> ONLY = names("HOGWASH_TESTS");
    private static final List<String> SKIPPED = names("HOGWASH_SKIP_TESTS");
    private static final List<String> SKIPPED_CALLS = Arrays.asList(System.getenv().getOrDefault("HOGWASH_SKIP_TESTS", "").split("\n"));

    /** Surefire sets a project's properties after the JVM's start, which is too late for some, such as the locale. */
    static void start() {
        for (String key : System.getProperties().stringPropertyNames()) {
            if (key.startsWith("later.")) System.setProperty(key.substring("later.".length()), System.clearProperty(key));
        }
        sun.misc.Signal.handle(new sun.misc.Signal("PWR"), signal -> reportThreads());
    }

    /** Without parameters, since only whole methods can be chosen. */
    private static List<String> names(String variable) {
        List<String> names = new ArrayList<>();
        for (String name : System.getenv().getOrDefault(variable, "").split("\n")) {
            if (!name.isEmpty()) names.add(name.split("[(\\[]")[0]);
        }
        return names;
    }

    static boolean isWanted(String type, String method) {
        String bare = method.split("[(\\[]")[0];
        String name = type + "#" + bare;
        boolean isChosen = ONLY.isEmpty() || ONLY.contains(name) || ONLY.contains(type);
        if (!isChosen || SKIPPED_CALLS.contains(name)) return false;
        // JUnit 4 names each call of a method with parameters before it runs.
        if (!method.equals(bare)) return !SKIPPED_CALLS.contains(type + "#" + method);
        // The Platform can only leave out all calls, and hogwash must know that the others never ran.
        if (SKIPPED.contains(name)) report(name, "list", "");
        return !SKIPPED.contains(name);
    }

    /** A setting of Surefire; `null` if it has none. */
    static String setting(String key) {
        return System.getProperty("hogwash." + key);
    }

    /** All settings of Surefire. */
    static Map<String, String> settings() {
        Map<String, String> all = new HashMap<>();
        for (String key : System.getProperties().stringPropertyNames()) {
            if (key.startsWith("hogwash.")) all.put(key.substring("hogwash.".length()), System.getProperty(key));
        }
        return all;
    }

    /** A class of Surefire. Version 3 has moved many into the package `api`. */
    static Class<?> ofSurefire(String name) throws ClassNotFoundException {
        try {
            return Class.forName("org.apache.maven.surefire.api." + name);
        } catch (ClassNotFoundException elsewhere) {
            return Class.forName("org.apache.maven.surefire." + name);
        }
    }

    /** Surefire's own reading of `-Dtest`. */
    static Object requested() throws ReflectiveOperationException {
        String patterns = System.getProperty("hogwash.requestedTest", "");
        return ofSurefire("testset.TestListResolver").getConstructor(String.class).newInstance(patterns);
    }

    /** The classes in Surefire's order. They come sorted, which is as good as any order that a file system or the clock gives. */
    static List<String> ordered(String[] classes) {
        List<String> all = Arrays.asList(classes);
        if ("reversealphabetical".equals(setting("runOrder"))) Collections.reverse(all);
        if ("random".equals(setting("runOrder"))) Collections.shuffle(all);
        return all;
    }

    /** The listeners that Surefire's settings name. */
    static <T> List<T> listeners(Class<T> type) throws ReflectiveOperationException {
        List<T> all = new ArrayList<>();
        for (String name : setting("listener") == null ? new String[0] : setting("listener").split(",")) {
            Object listener = Class.forName(name.trim()).getConstructor().newInstance();
            if (!type.isInstance(listener)) throw new IllegalArgumentException("hogwash can't run the listener " + name);
            all.add(type.cast(listener));
        }
        return all;
    }

    private static void say(String... fields) {
        StringBuilder line = new StringBuilder("\u001e{");
        for (int index = 0; index < fields.length; index++) {
            line.append('"');
            for (char letter : fields[index].substring(0, Math.min(4000, fields[index].length())).toCharArray()) {
                if (Character.isSurrogate(letter)) line.append('?');
                else if (letter >= ' ' && letter <= '~' && letter != '"' && letter != '\\') line.append(letter);
                else line.append("\\u").append(Integer.toHexString(0x10000 | letter).substring(1));
            }
            line.append(index == fields.length - 1 ? "\"}\n" : index % 2 == 0 ? "\":" : "\",");
        }
        OUTPUT.print(line);
    }

    static void report(String name, String step, String detail) {
        say("fact", "test", "name", name, "step", step, "detail", detail == null ? "" : detail);
    }

    /** The outermost classes around `type` and around its superclasses, from which it may inherit tests. */
    private static List<String> owners(String type) {
        List<String> names = new ArrayList<>();
        try {
            Class<?> own = Class.forName(type, false, HogwashTests.class.getClassLoader());
            for (; own != null && !own.getName().matches("(java|junit)\\..*"); own = own.getSuperclass()) {
                names.add(own.getName().split("\\$")[0]);
            }
        } catch (ClassNotFoundException | LinkageError unknown) {
            // Some engines don't name their tests by classes.
        }
        return names;
    }

    /** The exception, after its place in the class of the test. */
    static void fail(String name, Throwable error) {
        List<String> owners = owners(name.split("#")[0]);
        String place = "";
        StringBuilder causes = new StringBuilder();
        for (StackTraceElement frame : error.getStackTrace()) {
            if (place.isEmpty() && owners.contains(frame.getClassName().split("\\$")[0])) {
                place = frame.getFileName() + ":" + frame.getLineNumber() + ": ";
            }
        }
        for (Throwable cause = error.getCause(); cause != null && causes.length() < 2000; cause = cause.getCause()) {
            causes.append("\ncaused by ").append(cause);
        }
        report(name, "fail", place + error + causes);
    }

    private static void reportThreads() {
        List<Map.Entry<Thread, StackTraceElement[]>> all = new ArrayList<>(Thread.getAllStackTraces().entrySet());
        all.sort((one, other) -> Long.compare(one.getKey().getId(), other.getKey().getId()));
        for (Map.Entry<Thread, StackTraceElement[]> one : all) {
            List<String> calls = new ArrayList<>();
            for (StackTraceElement frame : one.getValue()) {
                String function = frame.getClassName().replaceFirst(".*\\.", "") + "." + frame.getMethodName();
                if (frame.getLineNumber() > 0 && calls.size() < 30) {
                    calls.add(function + "\t" + frame.getFileName() + "\t" + frame.getLineNumber());
                }
            }
            if (one.getKey() == Thread.currentThread() || calls.isEmpty()) continue;
            Thread.State state = one.getKey().getState();
            String wait = state == Thread.State.BLOCKED ? "locks a monitor" : state == Thread.State.RUNNABLE ? "runs" : "waits";
            say("fact", "waiter", "thread", "thread " + one.getKey().getName(), "wait", wait, "stack", String.join(" <- ", calls));
        }
    }
}
