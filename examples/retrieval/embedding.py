"""Computes sentence embeddings on the CPU with the ONNX form of all-MiniLM-L6-v2."""

import numpy as np
import onnxruntime  # type: ignore  # The package declares no types.
from huggingface_hub import hf_hub_download
from tokenizers import Tokenizer, Truncation

MODEL = "Xenova/all-MiniLM-L6-v2"
TOKENS_MAX = 256


class Embedder:
    """The model. The first use downloads it into the cache of Hugging Face."""

    def __init__(self) -> None:
        tokenizer = Tokenizer.from_pretrained(MODEL)
        tokenizer.truncation = Truncation(max_length=TOKENS_MAX)
        tokenizer.padding = None
        self._tokenizer = tokenizer.compile()
        self._model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model.onnx"))

    def embed(self, text: str) -> list[float]:
        """Return the mean of the vectors of the first 256 tokens, as 384 numbers."""
        ids = np.array([self._tokenizer.encode(text).ids], dtype=np.int64)
        inputs = {
            "input_ids": ids,
            "attention_mask": np.ones_like(ids),
            "token_type_ids": np.zeros_like(ids),
        }
        (tokens,) = self._model.run(["last_hidden_state"], inputs)  # Shape: (1, tokens, 384).
        return [float(number) for number in tokens[0].mean(axis=0)]
