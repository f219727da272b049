"""Embeds each text of a folder with a pretrained model, and saves the vectors in embeddings.npz.

pip install onnxruntime "tokenizers<1"
hf download Xenova/all-MiniLM-L6-v2 onnx/model.onnx tokenizer.json --local-dir minilm
python examples/embed_texts.py

The texts are texts/*.txt. For volunteers, write Master("boinc", project="lab", ...) instead of "multicore".
"""

import os
from functools import cache
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime
import pymw
from tokenizers import Tokenizer


@cache
def load_model() -> tuple[Any, Any]:
    """Return the tokenizer and the model. Each process loads them once."""
    tokenizer = Tokenizer.from_file("minilm/tokenizer.json")
    tokenizer.no_padding()
    tokenizer.enable_truncation(256)
    options = onnxruntime.SessionOptions()
    # PyMW sets this variable for each task. Up to 1.23.2, onnxruntime ignores it and takes all processors.
    options.intra_op_num_threads = int(os.environ.get("ORT_INTRA_OP_NUM_THREADS", "0"))
    return tokenizer, onnxruntime.InferenceSession("minilm/onnx/model.onnx", options)


def embed(text: str) -> Any:
    """Return a vector of length 1 for the beginning of a text."""
    tokenizer, model = load_model()
    ids = np.array([tokenizer.encode(text).ids], dtype=np.int64)
    inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
    vector = model.run(None, inputs)[0][0].mean(axis=0)
    return vector / np.linalg.norm(vector)


if __name__ == "__main__":
    paths = sorted(Path("texts").glob("*.txt"))
    texts = [path.read_text(encoding="utf-8") for path in paths]
    with pymw.Master("multicore", files=["minilm/"], run="embeddings") as master:
        vectors = list(master.map(embed, texts))
    np.savez("embeddings.npz", names=[path.name for path in paths], vectors=vectors)
    print(f"{len(vectors)} texts are in embeddings.npz")
