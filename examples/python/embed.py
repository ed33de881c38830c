# /// script
# requires-python = ">=3.10"
# dependencies = ["huggingface-hub~=2.8", "numpy~=2.2", "onnxruntime~=1.23", "tokenizers~=1.0"]
# ///
"""Embeds 10,000 texts with all-MiniLM-L6-v2. Each worker loads the model once, and only foragers install packages.

antfarm dev --allow-shell --allow-install --foragers 2 --slots 1
python examples/python/embed.py vectors.npy
"""
# mypy: disable-error-code="import-not-found, import-untyped"

import itertools
import os
import shutil
import sys
from functools import cache
from pathlib import Path
from typing import Any

from antfarm import Graph, task

MODEL = "Xenova/all-MiniLM-L6-v2"
MAX_TOKENS = 256
BATCH_SIZE = 100
WORDS = (
    "young old hungry tired curious quiet angry happy clever lost",
    "ants bees dogs cats horses farmers sailors doctors children pilots",
    "carry find sell paint hide count wash drop share steal",
    "leaves apples stones books boats coins shoes maps flowers bread",
)
TEXTS = [" ".join(words) for words in itertools.product(*map(str.split, WORDS))]


@cache
def model() -> tuple[Any, Any]:
    import onnxruntime
    from huggingface_hub import hf_hub_download
    from tokenizers import Padding, Tokenizer, Truncation

    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
    tokenizer.truncation, tokenizer.padding = Truncation(MAX_TOKENS), Padding()
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1  # The forager's slots decide how many cores work.
    session = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"), options)
    print(f"worker {os.getpid()} loaded the model")
    return tokenizer.compile(), session


@task(effects="pure", cost_class="model", retries=2)
def embed(texts: list[str]) -> Path:
    """Returns a file with a unit vector for each text, because the vectors are too large for a result."""
    import numpy as np

    tokenizer, session = model()
    encoded = tokenizer.encode_batch(texts)
    ids = np.array([one.ids for one in encoded], np.int64)
    mask = np.array([one.attention_mask for one in encoded], np.int64)
    tokens = session.run(None, {"input_ids": ids, "attention_mask": mask, "token_type_ids": np.zeros_like(ids)})[0]
    pooled = (tokens * mask[:, :, None]).sum(axis=1, dtype=np.float32)
    np.save("batch.npy", pooled / np.linalg.norm(pooled, axis=1, keepdims=True))
    print(f"worker {os.getpid()} embedded {len(texts)} texts")
    return Path("batch.npy")


@task(effects="pure")
def merge(batches: list[Path]) -> Path:
    import numpy as np

    np.save("vectors.npy", np.concatenate([np.load(batch) for batch in batches]))
    return Path("vectors.npy")


if __name__ == "__main__":
    with Graph("embed") as graph:
        vectors = merge(embed.map(TEXTS[start : start + BATCH_SIZE] for start in range(0, len(TEXTS), BATCH_SIZE)))
    print(shutil.copy(graph.run().result(vectors), sys.argv[1] if len(sys.argv) > 1 else "vectors.npy"))
