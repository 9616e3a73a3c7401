# An image with nothing but the static command, the CA certificates and the time zones.
#
#   docker build -t holdfast .
#
# To put the command into another image: COPY --from=holdfast /holdfast /usr/local/bin/holdfast
FROM debian:12 AS build
# `make static` fetches the compiler for Holdfast. Debian's builds only the tools of the libraries below it.
RUN apt-get update && apt-get install -y --no-install-recommends gcc make pipx
RUN PIPX_BIN_DIR=/usr/local/bin pipx install 'cmake==4.4.*'
COPY . /src
RUN make -C /src static

FROM scratch
COPY --from=build /src/build/holdfast-static /holdfast
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY --from=build /usr/share/zoneinfo /usr/share/zoneinfo
USER 65532:65532
ENTRYPOINT ["/holdfast"]
