"""Writes tiny.gguf, a model that replies "<think>Let me see.</think>It is sunny." to any prompt that ends in a line break.

Each byte of a prompt is one token. Attention and the feed-forward layer are zero, so the output matrix maps each token to the next.
"""
import struct

WIDTH, END = 32, 258
REPLY = ["<think>", "Let me see.", "</think>", "It is", " sunny."]


def spell(data):
    # GPT-2's vocabulary spells the bytes that are not printable as the characters from U+0100.
    hidden = [*range(33), *range(127, 161), 173]
    return "".join(chr(256 + hidden.index(byte) if byte in hidden else byte) for byte in data)


def encode(value):
    """Returns the GGUF type and the bytes of a value."""
    if isinstance(value, str):
        return 8, struct.pack("<Q", len(value.encode())) + value.encode()
    if isinstance(value, list):
        return 9, struct.pack("<IQ", encode(value[0])[0], len(value)) + b"".join(encode(item)[1] for item in value)
    kind, layout = {int: (5, "<i"), float: (6, "<f"), bool: (7, "<?")}[type(value)]
    return kind, struct.pack(layout, value)


tokens = [spell([byte]) for byte in range(256)] + [spell(b"  "), "<|im_start|>", "<|im_end|>"] + [spell(part.encode()) for part in REPLY]
chain = [ord("\n"), *range(END + 1, len(tokens)), END]
embeddings, output = [0] * WIDTH * len(tokens), [0] * WIDTH * len(tokens)
for token in range(len(tokens)):
    state = chain.index(token) + 1 if token in chain[:-1] else 0
    embeddings[token * WIDTH + state] = 1
    output[(chain[state] if state else END) * WIDTH + state] = 8

tensors = {"token_embd": embeddings, "output": output}
tensors |= {name: [1] * WIDTH for name in ["output_norm", "blk.0.attn_norm", "blk.0.ffn_norm"]}
tensors |= {f"blk.0.{name}": [0] * WIDTH * WIDTH for name in "attn_q attn_k attn_v attn_output ffn_gate ffn_up ffn_down".split()}
metadata = {
    "general.architecture": "llama",
    "llama.context_length": 512,
    "llama.embedding_length": WIDTH,
    "llama.block_count": 1,
    "llama.feed_forward_length": WIDTH,
    "llama.attention.head_count": 1,
    "llama.attention.head_count_kv": 1,
    "llama.attention.layer_norm_rms_epsilon": 1e-5,
    "tokenizer.ggml.model": "gpt2",
    "tokenizer.ggml.pre": "qwen2",
    "tokenizer.ggml.tokens": tokens,
    "tokenizer.ggml.token_type": [3 if token.startswith("<|im") else 1 for token in tokens],
    "tokenizer.ggml.merges": [f"{spell(b' ')} {spell(b' ')}"],
    "tokenizer.ggml.bos_token_id": END - 1,
    "tokenizer.ggml.eos_token_id": END,
    "tokenizer.ggml.add_bos_token": False,
}

header, weights = b"GGUF" + struct.pack("<IQQ", 3, len(tensors), len(metadata)), b""
for key, value in metadata.items():
    kind, data = encode(value)
    # Single integers must be unsigned (type 4).
    header += encode(key)[1] + struct.pack("<I", 4 if kind == 5 else kind) + data
for name, values in tensors.items():
    shape = [WIDTH] if len(values) == WIDTH else [WIDTH, len(values) // WIDTH]
    header += encode(f"{name}.weight")[1] + struct.pack(f"<I{len(shape)}QIQ", len(shape), *shape, 0, len(weights))
    weights += struct.pack(f"<{len(values)}f", *values)
with open("tiny.gguf", "wb") as file:
    file.write(header + bytes(-len(header) % 32) + weights)
