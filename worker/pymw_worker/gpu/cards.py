"""Describes graphics cards, and names them as a BOINC client does: by a type and a number."""

from pymw_worker.errors import NoCard
from pymw_worker.formats import line_words

OPENCL, WEBGPU, CUDA = "opencl", "webgpu", "cuda"
TITLES = {OPENCL: "OpenCL", WEBGPU: "WebGPU", CUDA: "CUDA"}

# BOINC's types (lib/coproc.h). The type of any other card is its OpenCL vendor, as in init_data.xml.
NVIDIA, AMD, INTEL, APPLE = "NVIDIA", "ATI", "intel_gpu", "apple_gpu"
DECLARED = ""  # the type of a <coproc> in the volunteer's cc_config.xml

SOFTWARE = " (software)"  # ends the driver of a WebGPU adapter that is not a card
ADAPTER_VARIABLE = "PYMW_ADAPTER"  # the position of the task's card among wgpu's adapters


class Card(object):
    """A graphics card.

    Args:
        type, number: its type as BOINC names it, and its number among the cards of that type.
        memory: bytes, 0 if unknown.
        variables: environment variables that select it, besides those of `environment`.
        handle: the driver's object for it, in the process that has listed it.
    """

    def __init__(self, type, number, memory=0, name="", driver="", variables=None, handle=None):
        self.type = type
        self.number = number
        self.memory = memory
        self.name = name
        self.driver = driver
        self.variables = variables or {}
        self.handle = handle

    def line(self):
        """Serialize the card as one line of ASCII, for `parse`."""
        parts = ["card", self.type, "%d" % self.number, "%d" % self.memory, self.name, self.driver]
        parts += ["%s=%s" % pair for pair in sorted(self.variables.items())]
        return " ".join([line_words.escape(part) for part in parts])

    def facts(self):
        """Return the entries about this card for a task's log."""
        device = ("%s %d" % (self.type, self.number)).strip()
        return {"gpu": self.name, "gpu-driver": self.driver, "gpu-device": device}


def parse(line):
    """Return the Card of a line; None for any other text, such as what a driver has printed."""
    try:
        parts = [line_words.unescape(part) for part in line.rstrip("\r\n").split(" ")]
        if parts[0] == "card":
            variables = dict([part.split("=", 1) for part in parts[6:]])
            return Card(parts[1], int(parts[2]), int(parts[3]), parts[4], parts[5], variables)
    except (ValueError, IndexError):
        pass
    return None


def type_of(vendor):
    """Return the type of an OpenCL vendor's cards (BOINC's client/gpu_opencl.cpp)."""
    if "NVIDIA" in vendor:
        return NVIDIA
    if "ATI" in vendor or "AMD" in vendor or "Advanced Micro Devices" in vendor:
        return AMD
    if "intel" in vendor.lower():
        return INTEL
    if "apple" in vendor.lower():
        return APPLE
    return vendor


def of_client(data):
    """Return the Card that a job's InitData assigns, with only its type and number; None if there is none."""
    type, number = data.text("gpu_type"), data.integer("gpu_device_num", -1)
    if number < 0:
        return None
    if type not in (NVIDIA, AMD, INTEL, APPLE, DECLARED):  # each of these has the number 0
        number = data.integer("gpu_opencl_dev_index")
    # A client names a card by its vendor unless it has a type for it, and older clients have fewer types:
    # before 8.0, Apple's card is "Apple". The drivers' cards get their types from the same function.
    return Card(type_of(type), number)


def choose(found, wanted, is_narrowed=False):
    """Return the Card in `found` with the type and number of `wanted`. Raises NoCard.

    Args:
        is_narrowed: whether the variables of `environment` already hide other cards from this process.
    """
    same = [card for card in found if wanted.type in (card.type, DECLARED)]
    if wanted.type == DECLARED:
        chosen = same[wanted.number : wanted.number + 1]
    elif wanted.type == NVIDIA and is_narrowed and len(same) == 1:  # CUDA_VISIBLE_DEVICES hides the others
        chosen = same
    else:
        chosen = [card for card in same if card.number == wanted.number]
    if not chosen:
        shown = ", ".join([card.name for card in found]) or "none"
        raise NoCard("no driver has the card %s (found: %s)" % (wanted.facts()["gpu-device"], shown))
    return chosen[0]


def environment(card, inherited):
    """Return the variables that leave only this card to libraries which choose one by themselves.

    Args:
        inherited: the variables with which the card was listed. They may hide cards already.
    """
    variables = dict(card.variables)
    if card.type == DECLARED:
        return variables
    # Neither of the last two changes what OpenCL lists, unlike ROCR_VISIBLE_DEVICES and ZE_AFFINITY_MASK.
    for type, name, form, nothing in (
        (NVIDIA, "CUDA_VISIBLE_DEVICES", "%d", "-1"),
        (AMD, "HIP_VISIBLE_DEVICES", "%d", "-1"),
        (INTEL, "ONEAPI_DEVICE_SELECTOR", "level_zero:%d", "*:cpu"),
    ):
        variables[name] = form % card.number if card.type == type else nothing
    visible = inherited.get("CUDA_VISIBLE_DEVICES", "").split(",")[card.number :]
    if card.type == NVIDIA and visible and visible[0]:  # as under Slurm: the numbers count in this list
        variables["CUDA_VISIBLE_DEVICES"] = visible[0]
    return variables
