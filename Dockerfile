# An image with nothing but the static command, the CA certificates and the time zones.
#
#   docker build -t holdfast .
#
# To put the command into another image: COPY --from=holdfast /holdfast /usr/local/bin/holdfast
FROM debian:12 AS build
RUN apt-get update && apt-get install -y --no-install-recommends gcc make cmake
COPY . /src
RUN make -C /src static

FROM scratch
COPY --from=build /src/build/holdfast-static /holdfast
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /usr/share/zoneinfo /usr/share/zoneinfo
USER 65532:65532
ENTRYPOINT ["/holdfast"]
