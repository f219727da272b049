# PyMW: what one types here. `demo`, `check` and `test` first set up what they need (scripts/setup).
# .venv gets the Python that .python-version names, if it is installed, or else python3. PYTHON=/path/to/python3.15
# picks another one. ARGS="-k checkpoint" goes to pytest.

# Only the command line sets these: a variable of the environment must not make CI run fewer tests.
PART =
NO_WORKFLOW =
# Containers often set it: each of the many processes would compile every module anew.
unexport PYTHONDONTWRITEBYTECODE
run := .venv/bin/python -m
# Much of the tests' time is waiting, for clients' own clocks: six files at a time, each file in one process, in order.
side_by_side := -n 6 --dist loadfile --no-loadscope-reorder
times = --durations=10 --times=build/$@-times.tsv

.PHONY: help demo quick test test-all test-workflow test-python311 soak coverage fault-matrix reach machines figures check docs programs clean
.PHONY: endurance release-check compare features equal-wheels beyond-ci
.DEFAULT_GOAL := help

help:
	@echo 'make demo    a BOINC project on this machine: a server, a volunteer, two programs; and a build for Windows'
	@echo '             (ARGS=--browser: volunteers are web browsers; yours, too)'
	@echo 'make quick   run the tests that take no time'
	@echo 'make test    test what a user of Linux meets, and a task on each first platform'
	@echo '             (instead, PART=worker runs all tests of one part, and ARGS="-k checkpoint" those it names)'
	@echo 'make test-all  run all tests that CI runs with the Python of .venv, including those of make test'
	@echo 'make test-workflow  run those of them that GitHub runs on other systems, without root'
	@echo 'make test-python311  run the rest of CI: the tests whose program needs Python 3.11'
	@echo 'make soak    run the variations, and repeat what depends on chance much more often'
	@echo 'make coverage  run the tests, and list the lines that none reaches (Python 3.12 or newer)'
	@echo 'make fault-matrix  bring about every fault, and write docs/contributors/fault-matrix.md'
	@echo 'make reach   run tasks on other systems, and write docs/contributors/reach.md'
	@echo 'make machines  boot whole computers in QEMU, cut their power, and write docs/contributors/reach.md'
	@echo 'make endurance  let a project work for years in minutes, and fail if anything piles up'
	@echo 'make release-check  what a release needs beyond CI: make equal-wheels, make endurance, make compare, make machines and make beyond-ci'
	@echo 'make compare  fail if an ordinary program or a feature costs more than in the last release (ARGS=rounds: only that program)'
	@echo 'make features  time each feature beside its peer, the worst ratio first (ARGS="map joblib": only those)'
	@echo 'make figures  run the benchmarks, and write docs/contributors/figures.md (ARGS=starts: only that table)'
	@echo 'make check   lint, formatting, types, and the worker'"'"'s Python 2.5 subset'
	@echo 'make docs    build the web site with the API reference, in build/site'
	@echo 'make programs  compile what volunteers run again, after a change in platforms/launcher or platforms/wasi'
	@echo 'make clean   remove what was built here, .venv included'
	@echo 'PYTHON=python3.15 makes .venv with that Python (3.11 or newer), instead of the one in .python-version'

demo:
	@scripts/setup $(if $(findstring --browser,$(ARGS)),browser,demo)
	@.venv/bin/python examples/demo.py $(ARGS)

# PART and ARGS can name tests of the second gate.
test:
	@scripts/setup $(if $(PART)$(ARGS),test-all,test)
	$(run) pytest $(side_by_side) $(times) --gate=first $(if $(PART),--part=$(PART)) $(ARGS)

# Both gates in one run, which collects the tests and builds app versions once.
test-all:
	@scripts/setup test-all
	$(run) pytest $(side_by_side) $(times) $(if $(NO_WORKFLOW),--no-workflow)

# The selection of .github/workflows/systems.yml, whose runners are not root.
test-workflow:
	@scripts/setup check
	scripts/without-root $(run) pytest $(side_by_side) -n 2 $(times) --quick tests/master

# It runs beside `make test-all`, so pytest gets another cache. Without a Python 3.11, scripts/setup says so.
test-python311:
	@scripts/setup test-python311
	[ ! -d build/python311 ] || build/python311/bin/python -m pytest $(side_by_side) -n 2 $(times) \
		-o cache_dir=build/python311/pytest-cache -m python311 $(ARGS)

quick:
	@scripts/setup check
	$(run) pytest $(side_by_side) -n 3 --quick -m "not moderate" $(ARGS)

soak:
	@scripts/setup soak
	@scripts/libraries models
	PYMW_SOAK=1 $(run) pytest $(side_by_side) -m soak --timeout=3600 $(times) --reach=docs/contributors/reach.md $(ARGS)
ifndef ARGS
	PYMW_SOAK=1 $(MAKE) test-python311 ARGS=--timeout=3600
endif
ifdef PYMW_BOINC_PROJECT
	$(run) pytest -n 0 -m boinc_server --timeout=3600 $(ARGS)
endif

coverage:
	@scripts/setup test-all
	$(run) tests.support.coverage $(side_by_side) $(ARGS)

fault-matrix:
	@scripts/setup test-all
	$(run) pytest $(side_by_side) -m fault --fault-matrix=docs/contributors/fault-matrix.md $(ARGS)

reach:
	@scripts/setup test-all
	PYMW_SOAK=1 $(run) pytest $(side_by_side) --timeout=3600 --reach=docs/contributors/reach.md tests/reach $(ARGS)

# Each guest keeps a processor busy, so only two files run at a time. Paths in ARGS take the place of `testpaths`.
machines:
	@scripts/setup machines
	PYMW_MACHINES=1 $(run) pytest $(side_by_side) -n 2 $(times) -o testpaths=tests/machines --reach=docs/contributors/reach.md $(ARGS)
ifndef ARGS
	PYMW_MACHINES=1 $(MAKE) test-python311 ARGS="--reach=docs/contributors/reach.md tests/machines"
endif

release-check: equal-wheels endurance compare machines beyond-ci

compare:
	@scripts/setup test-all
	$(run) benchmarks.compare $(ARGS)
ifndef ARGS
	@scripts/libraries models
	$(run) benchmarks.features --against
endif

features:
	@scripts/setup test-all
	$(run) benchmarks.features $(ARGS)

endurance:
	@scripts/setup test
	$(run) benchmarks.endurance $(ARGS)

equal-wheels:
	@scripts/setup check
	scripts/equal-wheels

# The tests of a real server share its one project, so they run one after the other.
beyond-ci:
	@scripts/setup soak
	@scripts/libraries models
ifndef ARGS
	$(run) tests.wasi.numpy.runtimes
endif
	$(run) pytest $(side_by_side) --beyond-ci -m "not boinc_server" --timeout=3600 $(times) $(ARGS)
ifndef ARGS
	$(MAKE) test-python311 ARGS="--beyond-ci --timeout=3600"
endif
ifdef PYMW_BOINC_PROJECT
	$(run) pytest -n 0 -m boinc_server --timeout=3600 $(ARGS)
endif

figures:
	@scripts/setup test-all
	@scripts/libraries benchmarks
	build/libraries/benchmarks/bin/python -m benchmarks.figures $(ARGS)

check:
	@scripts/setup check
	$(run) ruff check
	$(run) ruff format --check
	$(run) mypy
	.venv/bin/vermin --quiet --no-tips --violations -t=2.5- -t=3.0- --exclude-regex '\.pyi$$' worker

docs: build/docs-tools
	@scripts/setup check
	PYTHONPATH=$< $(run) sphinx --quiet --fail-on-warning --keep-going docs build/site
	@echo 'build/site/index.html: written'

# Beside .venv, so that neither tests nor the demo install them.
build/docs-tools: docs/requirements.txt
	@scripts/setup check
	rm -rf $@
	.venv/bin/python -m pip install --quiet --disable-pip-version-check --target $@ --requirement $<

programs:
	@scripts/setup check
	@.venv/bin/python platforms/launcher/build.py
	@$(run) pymw_packager.wasi.built

clean:
	rm -rf .venv build dist .pytest_cache .mypy_cache .ruff_cache .hypothesis .zig-cache zig-out
	find . -name __pycache__ -type d -prune -exec rm -rf {} +
