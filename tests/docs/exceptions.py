"""What of README.md and docs/ no test can run as it is pasted, and why. Everything else runs."""

# Page, beginning of a code block, reason. Python must compile there, and options of our commands exist.
NOT_RUN = [
    (
        "README.md",
        "git clone",
        "tests/packager/test_wheel.py installs the distribution, which takes minutes",
    ),
    ("README.md", "ssh desk7", "needs other computers; tests/join has sshd and Slurm"),
    ("README.md", "pymw-package", "needs Wine; tests/packager/test_next_steps.py compares its output"),
    ("CONTRIBUTING.md", "make quick", "the tests do not run themselves"),
    ("CONTRIBUTING.md", "export SOURCE_DATE_EPOCH", "builds a release; tests/packager/test_wheel.py does it"),
    (
        "docs/owners/boinc-server.md",
        "",
        "sets up a stock BOINC server, as root; tests/stock has a fake one",
    ),
    (
        "docs/owners/embedded-project.md",
        "pymw project create lab --url https",
        "needs a certificate of Let's Encrypt",
    ),
    ("docs/contributors/testing.md", "make machines", "the tests do not run themselves"),
    ("docs/contributors/testing.md", "pip install", "takes minutes; tests/try_system runs the script"),
    ("docs/scientists/interfaces.md", "py -m venv", "needs PowerShell"),
    ("docs/scientists/gpu.md", "import numpy", "needs a GPU; tests/gpu has software devices"),
    ("docs/scientists/guide-model.md", "", "needs a pretrained model; tests/libraries/test_models.py has it"),
    (
        "docs/scientists/guide-mend.md",
        "",
        "needs Ctrl-C; tests/embedded/test_mending.py runs it with a client",
    ),
    ("docs/scientists/wasi.md", "pymw-package", "builds a Python, which takes minutes; tests/wasi does it"),
    ("docs/owners/browser.md", "", "needs a browser, or a stock server; tests/wasi has a browser"),
    ("docs/owners/embedded-project.md", "pymw project systemd", "changes the computer's services"),
    (
        "docs/owners/embedded-project.md",
        "pymw project restore",
        "takes two computers; tests/embedded/test_moving.py does it on one",
    ),
    ("docs/owners/embedded-project.md", "sudo certbot", "needs a name that Let's Encrypt can reach"),
    ("docs/owners/embedded-project.md", "docker build", "needs Docker"),
    (
        "docs/scientists/interfaces.md",
        "python program.py",
        "needs MPI; tests/master/interfaces/test_mpi.py has it",
    ),
    (
        "docs/scientists/agreement.md",
        "import pymw",
        "needs a project with two volunteers; tests/embedded has them",
    ),
    ("docs/scientists/tutorial.md", "import matplotlib", "needs matplotlib, which .venv lacks"),
    (
        "docs/scientists/guide-lab.md",
        "sudo apt",
        "installs BOINC's client as a service; tests/embedded has clients",
    ),
    ("docs/scientists/guide-lab.md", "echo 'nohup", "needs another computer"),
    ("docs/scientists/guide-lab.md", "ssh desk7", "needs other computers; tests/join has sshd and Slurm"),
    ("docs/scientists/guide-cluster.md", "module load", "needs a cluster; tests/join has Slurm"),
    ("docs/scientists/guide-cluster.md", "pymw project create spare", "needs a login node, as in tests/join"),
    (
        "docs/scientists/guide-class.md",
        "pymw project create",
        "needs browsers; tests/embedded/test_browser.py has one",
    ),
    ("docs/scientists/guide-public.md", "sudo systemctl", "changes the computer's services"),
    (
        "docs/scientists/interfaces.md",
        "import pymw\nfrom dask_jobqueue",
        "needs dask_jobqueue, which the tests do not install",
    ),
    (
        "docs/contributors/writing-interfaces.md",
        "from tests.master",
        "an example for an interface that the reader writes",
    ),
    ("docs/owners/remote.md", "", "needs an account at a project elsewhere; tests/remote has one"),
    ("docs/contributors/testing.md", "@pytest.mark.fault", "shows how a test is marked"),
]

# Command, what the tests make of it, reason. tests/docs/reader.py has the code.
INSTEAD = [
    ("make", "make --dry-run", "the tests do not run themselves"),
    (
        "pymw-package",
        "pymw-package --interpreter none",
        "a Python takes a minute to compress; tests/packager/test_next_steps.py has one",
    ),
    (
        "pymw project serve",
        "the same with --host and --port, and without its other options",
        "it ends with the page; its app versions have no Python; one volunteer is a fake",
    ),
]
