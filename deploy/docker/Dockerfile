# Builds the image from the output of `npm pack`. See ../README.md.
ARG BASE=node:26-bookworm-slim

FROM ${BASE} AS install
COPY myelin-*.tgz /tmp/package/
RUN set -- /tmp/package/*.tgz \
 && if [ $# -ne 1 ] || [ ! -f "$1" ]; then echo "Put exactly one myelin-VERSION.tgz next to the Dockerfile (npm pack)" >&2; exit 1; fi \
 && npm install --global --prefix /opt/myelin --ignore-scripts --no-audit --no-fund "$1"

FROM ${BASE}
COPY --from=install /opt/myelin /opt/myelin
COPY health-check.mjs /opt/myelin/
COPY axonserver.properties /axonserver/
RUN ln -s /opt/myelin/bin/myelin /usr/local/bin/myelin \
 && useradd --uid 1001 --user-group --no-create-home --home-dir /axonserver myelin \
 && install -d -o 1001 -g 0 -m 770 /axonserver/data \
 && install -d -o 1001 -m 700 /var/cache/myelin \
 && ln -s data/_security /axonserver/security

# Makes glibc return large buffers to the system. By default, it keeps hundreds of megabytes after a burst.
ENV MALLOC_MMAP_THRESHOLD_=131072
# Compiled code must stay out of the data volume, which others may be able to write.
ENV NODE_COMPILE_CACHE=/var/cache/myelin

USER 1001
WORKDIR /axonserver
# Fills that cache, which is specific to the user. The check exits with 1 because of its warnings.
RUN myelin config check > /dev/null || true
# Every Node.js process in the container loads code from there, even one of root, so the server must not be able to change it.
USER 0
RUN chown -R 0:0 /var/cache/myelin && chmod -R a+rX,go-w /var/cache/myelin
USER 1001
VOLUME /axonserver/data
EXPOSE 8024 8124 8224
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=10s --timeout=5s --start-period=1h CMD ["node", "/opt/myelin/health-check.mjs"]
ENTRYPOINT ["myelin"]
CMD ["start"]
