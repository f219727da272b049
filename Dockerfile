# The server of `pymw project` in a container, for those who use one; docs/owners/embedded-project.md says how. It needs none.
# Debian 13 has Python 3.13, the newest one that PyMW can also embed for 32-bit Linux.
FROM debian:trixie-slim AS build
RUN apt-get update && apt-get install --yes --no-install-recommends python3 python3-venv
COPY . /src
# pip stays, as pymw-package fetches Pythons and modules with it.
RUN python3 -m venv /opt/pymw && /opt/pymw/bin/pip install --no-cache-dir /src

FROM debian:trixie-slim
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates python3 \
    && rm -rf /var/lib/apt/lists/*
COPY --from=build /opt/pymw /opt/pymw
RUN useradd --uid 1000 --create-home pymw && install --directory --owner=pymw /data
ENV PATH=/opt/pymw/bin:$PATH PIP_NO_CACHE_DIR=1 XDG_CACHE_HOME=/tmp/cache
USER pymw
WORKDIR /data
VOLUME /data
EXPOSE 8080
CMD ["pymw", "project", "serve", "/data/lab"]
