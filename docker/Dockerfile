# Builds a peer image from source: docker build -f docker/Dockerfile -t hyperspace .
FROM mcr.microsoft.com/dotnet/sdk:11.0 AS build
WORKDIR /source
COPY . .
RUN dotnet fsi build.fsx -- pack

FROM debian:bookworm-slim
RUN apt-get update \
 && apt-get install -y --no-install-recommends bubblewrap ca-certificates libssl3 libstdc++6 \
 && rm -rf /var/lib/apt/lists/* \
 && useradd --system --uid 7421 --user-group --no-create-home --home-dir /data --shell /usr/sbin/nologin hyperspace \
 && install -d -o hyperspace -g hyperspace -m 700 /data
COPY --from=build /source/artifacts/hyperspace /opt/hyperspace
RUN ln -s /opt/hyperspace/hyperspace /usr/local/bin/hyperspace
# Peers connect on port 7421. The local API listens only on the container's loopback, so use: docker exec NAME hyperspace status
EXPOSE 7421
ENV HYPERSPACE_DATA=/data
VOLUME /data
USER hyperspace
# The image has no HTTP client, so the health check uses bash's /dev/tcp.
HEALTHCHECK --interval=30s --timeout=5s --start-period=60s CMD ["bash", "-c", "exec 3<>/dev/tcp/127.0.0.1/${HYPERSPACE_API_PORT:-7420} && printf 'GET /healthz HTTP/1.0\\r\\nHost: localhost\\r\\n\\r\\n' >&3 && head -n 1 <&3 | grep -q ' 200 '"]
ENTRYPOINT ["hyperspace"]
CMD ["start"]
