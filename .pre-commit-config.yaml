# `pre-commit install` runs `make check` before each commit. It uses the tools in .venv, so their versions are the ones
# that requirements.lock pins for continuous integration.
repos:
  - repo: local
    hooks:
      - id: check
        name: ruff, mypy, and the worker's Python 2.5 subset
        entry: make check
        language: system
        pass_filenames: false
        files: \.(py|pyi|toml)$
