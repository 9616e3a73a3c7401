# The images that the manifests here name are the programs' own, with the command added. `holdfast` is the image of the
# Dockerfile at the top of this repository.
#
#   docker build --build-arg PROGRAM=report:1.4 -t registry.example/report:1.4 .
ARG PROGRAM
FROM $PROGRAM
COPY --from=holdfast /holdfast /usr/local/bin/holdfast
