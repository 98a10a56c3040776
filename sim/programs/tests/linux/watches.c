#include "check.h"
#include <sys/inotify.h>

enum { CHANGES = IN_MODIFY | IN_ATTRIB | IN_MOVE | IN_CREATE | IN_DELETE | IN_DELETE_SELF | IN_MOVE_SELF };

static int queue;

#define EVENTS(...) events(__LINE__, (unsigned[]){__VA_ARGS__ __VA_OPT__(, ) 0})

// Checks all events since the last call.
static void events(int line, const unsigned *wanted) {
    char bytes[4096];
    long length = read(queue, bytes, sizeof bytes);
    for (long at = 0; at < length; wanted += *wanted != 0) {
        struct inotify_event *event = (void *)(bytes + at);
        is(line, "the event", event->mask, *wanted);
        at += sizeof *event + event->len;
    }
    is(line, "a missing event", *wanted, 0);
}

static int watch(const char *path, int mask) {
    if (queue) close(queue);
    queue = inotify_init1(IN_NONBLOCK);
    return inotify_add_watch(queue, path, mask);
}

static void append(const char *path) {
    int file = open(path, O_WRONLY | O_CREAT | O_APPEND, 0600);
    write(file, "x", 1), close(file);
}

static void files(void) {
    append("conf"), append("conf.new"), append("log"), append("one");
    int first = watch("conf", CHANGES);
    rename("conf.new", "conf");
    EVENTS(IN_ATTRIB, IN_DELETE_SELF, IN_IGNORED);
    HOLDS(inotify_add_watch(queue, "conf", CHANGES) != first);
    close(open("conf", O_WRONLY | O_TRUNC));
    EVENTS(IN_MODIFY);
    truncate("conf", 9), chmod("conf", 0644), rename("conf", "conf.old");
    EVENTS(IN_MODIFY, IN_ATTRIB, IN_MOVE_SELF);

    int held = open("log", O_RDONLY);
    watch("log", CHANGES), unlink("log");
    EVENTS(IN_ATTRIB);
    append("log");
    EVENTS();
    close(held);
    EVENTS(IN_DELETE_SELF, IN_IGNORED);

    watch("one", CHANGES), link("one", "two"), append("two"), unlink("one");
    EVENTS(IN_ATTRIB, IN_MODIFY, IN_ATTRIB);
    watch("two", IN_MODIFY | IN_ONESHOT), append("two"), append("two");
    EVENTS(IN_MODIFY, IN_IGNORED);
}

static void folders(void) {
    mkdir("top", 0700), watch("top", CHANGES);
    mkdir("top/a", 0700), chmod("top/a", 0755), rename("top/a", "top/b"), rmdir("top/b");
    EVENTS(IN_CREATE | IN_ISDIR, IN_ATTRIB | IN_ISDIR, IN_MOVED_FROM | IN_ISDIR, IN_MOVED_TO | IN_ISDIR, IN_DELETE | IN_ISDIR);
    rename("top", "moved"), append("moved/f"), unlink("moved/f"), rmdir("moved");
    EVENTS(IN_MOVE_SELF, IN_CREATE, IN_MODIFY, IN_DELETE, IN_DELETE_SELF, IN_IGNORED);
}

int main(void) { files(), folders(); }
