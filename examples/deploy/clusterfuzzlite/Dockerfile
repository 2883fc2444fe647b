FROM gcr.io/oss-fuzz-base/base-builder-go
COPY . $SRC/ordeal
WORKDIR $SRC/ordeal
COPY .clusterfuzzlite/build.sh $SRC/
