#include "check.h"
#include <linux/errqueue.h>
#include <netinet/in.h>
#include <netinet/udp.h>

static struct sockaddr_in address;
static char bytes[4096];

static int bound(void) {
    int new = socket(AF_INET, SOCK_DGRAM, 0);
    address = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    bind(new, (void *)&address, sizeof address), getsockname(new, (void *)&address, &(socklen_t){sizeof address});
    return new;
}

static void segments_and_order(void) {
    int out = bound(), in = bound();
    connect(out, (void *)&address, sizeof address);
    struct { struct cmsghdr head; uint16_t size; } segment = {{CMSG_LEN(2), IPPROTO_UDP, UDP_SEGMENT}, 1200};
    IS(sendmsg(out, &(struct msghdr){0, 0, &(struct iovec){bytes, 3000}, 1, &segment, sizeof segment}, 0), 3000);
    setsockopt(out, IPPROTO_UDP, UDP_SEGMENT, &(int){1000}, 4);
    IS(write(out, bytes, 1500), 1500), IS(write(out, bytes, 0), 0);
    for (int *length = (int[]){1200, 1200, 600, 1000, 500, 0, -1}; *length >= 0; length++) IS(read(in, bytes, 4096), *length);

    char text[] = "abcdefghijklmnop", got[sizeof text] = "";
    struct iovec pieces[16];
    struct mmsghdr batch[16] = {0};
    for (int i = 0; i < 16; i++) pieces[i] = (struct iovec){text + i, 1}, batch[i].msg_hdr = (struct msghdr){0, 0, pieces + i, 1};
    IS(sendmmsg(out, batch, 16, 0), 16);
    for (int i = 0; i < 16; i++) read(in, got + i, 1);
    IS(strcmp(got, text), 0);
}

static void errors(void) {
    // A connected socket keeps its port, and refuses what others send.
    int out = bound(), refusing = bound();
    connect(refusing, (void *)&address, sizeof address);
    sendto(out, "lost", 4, 0, (void *)&address, sizeof address);
    IS(events_of(out, 0), 0);
    setsockopt(out, IPPROTO_IP, IP_RECVERR, &(int){1}, 4);
    sendto(out, "query", 5, 0, (void *)&address, sizeof address);
    IS(poll(&(struct pollfd){out}, 1, 5000), 1);
    FAILS(recv(out, bytes, 9, MSG_DONTWAIT), ECONNREFUSED);
    IS(events_of(out, 0), POLLERR);
    struct { struct cmsghdr head; struct sock_extended_err error; struct sockaddr_in host; } control;
    struct sockaddr_in to;
    struct msghdr message = {&to, sizeof to, &(struct iovec){bytes, 9}, 1, &control, sizeof control};
    IS(recvmsg(out, &message, MSG_ERRQUEUE), 5);
    IS(message.msg_flags, MSG_ERRQUEUE), IS(to.sin_port, address.sin_port), IS(control.head.cmsg_type, IP_RECVERR);
    IS(control.error.ee_errno, ECONNREFUSED), IS(control.error.ee_origin, SO_EE_ORIGIN_ICMP);
    IS(control.host.sin_addr.s_addr, address.sin_addr.s_addr);
    IS(events_of(out, 0), 0);
    FAILS(recvmsg(out, &message, MSG_ERRQUEUE), EAGAIN);
}

int main(void) { segments_and_order(), errors(); }
