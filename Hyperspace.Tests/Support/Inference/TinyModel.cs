using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Tests.Inference;

/// <summary>
/// A GGUF model of about 100 kB that real servers load. Each byte of a prompt is a token. Attention and the feed-forward layer are zero, so the output matrix
/// is a table from each token to the next. The templates end a prompt with a line break, or with a tab after a tool result, which selects the answer.
/// </summary>
/// <param name="Name">The model's name.</param>
/// <param name="Answer">The answer. Each word is one token.</param>
internal sealed record TinyModel(string Name, string Answer)
{
    /// <summary>The answer after a tool result.</summary>
    public const string AfterTool = "It is sunny.";

    /// <summary>The chat template in Go's syntax, for Ollama.</summary>
    public const string GoTemplate = """
        {{- $result := false }}{{- if .Tools }}<|im_start|>system
        {{ range .Tools }}{{ json . }}
        {{ end }}<|im_end|>
        {{ end }}{{- range .Messages }}{{ if eq .Role "tool" }}{{ $result = true }}{{ end }}<|im_start|>{{ .Role }}
        {{ if .Thinking }}<think>{{ .Thinking }}</think>{{ end }}{{ .Content }}{{ if .ToolCalls }}{{ range .ToolCalls }}<tool_call>
        {"name": "{{ .Function.Name }}", "arguments": {{ .Function.Arguments }}}
        </tool_call>{{ end }}{{ end }}<|im_end|>
        {{ end }}<|im_start|>assistant{{ if $result }}{{ "\t" }}{{ else }}{{ "\n" }}{{ end }}
        """;

    private const string JinjaTemplate = """
        {%- set ns = namespace(result=false) %}
        {%- if tools %}{{ '<|im_start|>system\n' }}{%- for tool in tools %}{{ tool | tojson }}{{ '\n' }}{%- endfor %}{{ '<|im_end|>\n' }}{%- endif %}
        {%- for m in messages %}{%- if m.role == 'tool' %}{%- set ns.result = true %}{%- endif %}{{ '<|im_start|>' + m.role + '\n' }}
        {%- if m.reasoning_content %}{{ '<think>' + m.reasoning_content + '</think>' }}{%- endif %}{{ m.content or '' }}
        {%- for c in m.tool_calls or [] %}{{ '<tool_call>\n{"name": "' + c.function.name + '", "arguments": ' }}{{ c.function.arguments | tojson }}
        {{- '}\n</tool_call>' }}{%- endfor %}{{ '<|im_end|>\n' }}{%- endfor %}
        {%- if add_generation_prompt %}{{ '<|im_start|>assistant' }}{{ '\t' if ns.result else '\n' }}{%- endif %}
        """;

    private const int Width = 32;
    private const int EndToken = 258;

    public int ContextTokens { get; init; } = 4096;

    /// <summary>Whether the answer repeats forever.</summary>
    public bool IsEndless { get; init; }

    /// <summary>Whether llama-server renders only the start of each message and the names of tools, so that a long prompt is fast.</summary>
    public bool IsTerse { get; init; }

    public bool IsEmbedder { get; init; }

    /// <summary>The seed of random weights that replace the table, or null.</summary>
    public int? Seed { get; init; }

    /// <summary>Returns the text of a tool call.</summary>
    public static string Call(string tool, string arguments) => $"<tool_call>\n{{\"name\": \"{tool}\", \"arguments\": {arguments}}}\n</tool_call>";

    public void Write(string path)
    {
        List<string> tokens = [.. Enumerable.Range(0, 256).Select(b => Spell([(byte)b])), "ĠĠ", "<|im_start|>", "<|im_end|>"];
        var next = new OrderedDictionary<int, int>();
        foreach (var (start, answer) in new[] { ((int)'\n', Answer), ('\t', AfterTool) })
        {
            var (current, first, pending) = (start, tokens.Count, "");
            foreach (var word in Regex.Matches(answer, @"\s*\S+").Select(match => Spell(Encoding.UTF8.GetBytes(match.Value))))
            {
                // A token has one successor, so a repeated word is joined with the next word.
                if (!tokens.Contains(pending += word))
                {
                    current = next[current] = tokens.Count;
                    tokens.Add(pending);
                    pending = "";
                }
            }

            next[current] = IsEndless ? first : EndToken;
        }

        var (embeddings, output, random) = (new float[Width * tokens.Count], new float[Width * tokens.Count], new Random(Seed ?? 0));
        for (var token = 0; token < tokens.Count; token++)
        {
            var state = next.IndexOf(token) + 1;
            (embeddings[(token * Width) + state], output[(next.GetValueOrDefault(token, EndToken) * Width) + state]) = (1, 8);
        }

        // Only ASCII tokens get random logits, because servers hold back an incomplete character.
        float[] Weights(float[] table) =>
            Seed is null ? table : [.. table.Select((_, i) => table == output && i / Width is < 33 or > 126 ? 0 : random.NextSingle() - 0.5f)];
        float[] ones = [.. Enumerable.Repeat(1f, Width)];
        List<(string Name, float[] Values)> tensors =
        [
            ("token_embd", Weights(embeddings)),
            ("output", Weights(output)),
            ("output_norm", ones),
            ("blk.0.attn_norm", ones),
            ("blk.0.ffn_norm", ones),
        ];
        tensors.AddRange(
            "attn_q attn_k attn_v attn_output ffn_gate ffn_up ffn_down".Split(' ').Select(name => ($"blk.0.{name}", Weights(new float[Width * Width])))
        );
        var metadata = new Dictionary<string, object>
        {
            ["general.architecture"] = "llama",
            ["llama.context_length"] = ContextTokens,
            ["llama.embedding_length"] = Width,
            ["llama.block_count"] = 1,
            ["llama.feed_forward_length"] = Width,
            ["llama.attention.head_count"] = 1,
            ["llama.attention.head_count_kv"] = 1,
            ["llama.attention.layer_norm_rms_epsilon"] = 1e-5f,
            [IsEmbedder ? "llama.pooling_type" : "general.file_type"] = IsEmbedder ? 3 : 0,
            ["tokenizer.ggml.model"] = "gpt2",
            ["tokenizer.ggml.pre"] = "qwen2",
            ["tokenizer.ggml.tokens"] = tokens.ToArray(),
            ["tokenizer.ggml.token_type"] = tokens.Select(token => token.StartsWith("<|im", StringComparison.Ordinal) ? 3 : 1).ToArray(),
            ["tokenizer.ggml.merges"] = (string[])["Ġ Ġ"],
            ["tokenizer.ggml.eos_token_id"] = EndToken,
            ["tokenizer.ggml.bos_token_id"] = EndToken - 1,
            ["tokenizer.ggml.add_bos_token"] = false,
            ["tokenizer.chat_template"] = IsTerse
                ? JinjaTemplate.Replace("tool | tojson", "tool.function.name").Replace("m.content or ''", "(m.content or '')[:200]")
                : JinjaTemplate,
        };

        using var file = new BinaryWriter(File.Create(path));
        Write(file, 0x46554747, 3, (long)tensors.Count, (long)metadata.Count);
        foreach (var (key, value) in metadata)
        {
            Write(
                file,
                key,
                value switch
                {
                    int => 4,
                    float => 6,
                    bool => 7,
                    string => 8,
                    _ => 9,
                },
                value
            );
        }

        var offset = 0L;
        foreach (var (name, values) in tensors)
        {
            Write(file, $"{name}.weight");
            Write(file, values.Length == Width ? [1, (long)Width] : [2, (long)Width, (long)values.Length / Width]);
            Write(file, 0, offset);
            offset += values.Length * sizeof(float);
        }

        file.Write(new byte[(32 - (file.BaseStream.Position % 32)) % 32]);
        tensors.ForEach(tensor => Array.ForEach(tensor.Values, file.Write));
    }

    private static void Write(BinaryWriter file, params object[] values)
    {
        foreach (var value in values)
        {
            if (value is Array array)
            {
                Write(file, [array is string[] ? 8 : 5, (long)array.Length, .. array.Cast<object>()]);
                continue;
            }

            file.Write(
                value switch
                {
                    int number => BitConverter.GetBytes(number),
                    long number => BitConverter.GetBytes(number),
                    float number => BitConverter.GetBytes(number),
                    bool flag => BitConverter.GetBytes(flag),
                    _ => [.. BitConverter.GetBytes((long)Encoding.UTF8.GetByteCount((string)value)), .. Encoding.UTF8.GetBytes((string)value)],
                }
            );
        }
    }

    // GPT-2's vocabulary spells the bytes that are not printable as the characters from U+0100.
    private static string Spell(byte[] bytes) =>
        string.Concat(
            bytes.Select(b =>
                (char)(
                    b switch
                    {
                        <= 32 => 256 + b,
                        >= 127 and <= 160 => 162 + b,
                        173 => 323,
                        _ => b,
                    }
                )
            )
        );
}
