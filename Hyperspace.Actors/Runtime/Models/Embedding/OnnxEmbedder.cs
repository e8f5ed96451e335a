using System.Numerics.Tensors;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Configuration;
using Microsoft.Extensions.AI;
using Microsoft.ML.OnnxRuntime;
using Microsoft.ML.OnnxRuntime.Tensors;
using Microsoft.ML.Tokenizers;

namespace Hyperspace.Actors.Runtime.Models.Embedding;

/// <summary>
/// Runs a BERT-style sentence encoder. The model is loaded on first use and released when idle. Texts take turns, so a query waits for at most one text of
/// a backlog. This type is thread-safe.
/// </summary>
internal sealed partial class OnnxEmbedder(OnnxModel model, TimeProvider time) : IEmbeddingGenerator<string, Embedding<float>>
{
    /// <summary>The maximum number of tokens per text, including the two special tokens. Longer texts are truncated.</summary>
    public const int MaxTokens = 128;

    /// <summary>The time without a request after which the model is released.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(3);

    private readonly SemaphoreSlim _turn = new(1);
    private (BertTokenizer Tokenizer, InferenceSession Session, ITimer Idle)? _loaded;
    private volatile bool _isDisposed;

    /// <summary>Whether the model is in memory.</summary>
    public bool IsLoaded => _loaded is not null;

    /// <summary>Returns the embedding of each text, in input order. The vectors are not normalized.</summary>
    /// <exception cref="ModelResponseException">The model cannot be loaded or does not produce text embeddings.</exception>
    /// <exception cref="OperationCanceledException">The operation was canceled or the embedder was disposed.</exception>
    public async Task<GeneratedEmbeddings<Embedding<float>>> GenerateAsync(
        IEnumerable<string> values,
        EmbeddingGenerationOptions? options = null,
        CancellationToken cancellationToken = default
    )
    {
        var embeddings = new GeneratedEmbeddings<Embedding<float>>();
        foreach (var text in values)
        {
            await _turn.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            try
            {
                if (_isDisposed)
                {
                    throw new OperationCanceledException();
                }

                embeddings.Add(new Embedding<float>(Embed(text)));
            }
            catch (Exception e) when (e is OnnxRuntimeException or IOException or UnauthorizedAccessException or ArgumentException or InvalidOperationException)
            {
                var action = IsLoaded ? "run" : "load";
                throw new ModelResponseException($"failed to {action} the model in {model.Folder}: {e.Message.ReplaceLineEndings(" ")}");
            }
            finally
            {
                _turn.Release();
            }
        }

        return embeddings;
    }

    /// <inheritdoc/>
    public object? GetService(Type serviceType, object? serviceKey = null) => serviceKey is null && serviceType.IsInstanceOfType(this) ? this : null;

    /// <summary>Waits for the current text, because native code must not run while the process exits, and releases the model.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        Unload();
    }

    private float[] Embed(string text)
    {
        _loaded ??= Load();
        var (tokenizer, session, idle) = _loaded.Value;
        idle.Change(IdleTimeout, Timeout.InfiniteTimeSpan);

        // The tokenizer would delete line breaks and tabs, and so join words.
        var ids = tokenizer.EncodeToIds(text.ReplaceLineEndings(" ").Replace('\t', ' '), MaxTokens, addSpecialTokens: true, out _, out _);
        using var outputs = session.Run([.. session.InputNames.Select(CreateInput)], [session.OutputNames[0]]);

        // The output has one vector for the text, or one per token.
        if (outputs[0].Value is not DenseTensor<float> { Dimensions: [1, > 0] or [1, > 0, > 0] } output)
        {
            throw new InvalidOperationException("its first output must be one float vector per text or per token");
        }

        var mean = new float[output.Dimensions[^1]];
        for (var start = 0; start < output.Length; start += mean.Length)
        {
            TensorPrimitives.Add(mean, output.Buffer.Span.Slice(start, mean.Length), mean);
        }

        TensorPrimitives.Divide(mean, (float)output.Length / mean.Length, mean);
        return mean;

        NamedOnnxValue CreateInput(string name)
        {
            long[] values = name switch
            {
                "input_ids" => [.. ids],
                "attention_mask" => [.. ids.Select(_ => 1)],
                "token_type_ids" => new long[ids.Count],
                _ => throw new InvalidOperationException($"it requires the input {name}, but only input_ids, attention_mask and token_type_ids are supported"),
            };
            return NamedOnnxValue.CreateFromTensor(name, new DenseTensor<long>(values, [1, ids.Count]));
        }
    }

    private (BertTokenizer, InferenceSession, ITimer) Load()
    {
        OnnxLibrary.EnsureLoaded();
        var words = new BertOptions { RemoveNonSpacingMarks = true, PreTokenizer = new RegexPreTokenizer(WordOrSymbol(), null) };
        var tokenizer = BertTokenizer.Create(model.GetFilePath(OnnxModel.VocabularyFile), words);

        // Use at most half of the cores, so that the rest of the machine stays responsive.
        using var options = new SessionOptions { IntraOpNumThreads = Math.Clamp(Environment.ProcessorCount / 2, 1, 4) };
        options.LogSeverityLevel = OrtLoggingLevel.ORT_LOGGING_LEVEL_ERROR;
        options.AddSessionConfigEntry("session.intra_op.allow_spinning", "0");

        // ONNX Runtime follows no link out of the folder of external data.
        var path = Path.GetFullPath(model.GetFilePath(OnnxModel.ModelFile));
        path = File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path;
        options.AddSessionConfigEntry("session.model_external_initializers_file_folder_path", Path.GetDirectoryName(path));
        var session = new InferenceSession(MappedWeights.ReadModel(path), options);
        OnnxLibrary.TrimHeap();
        return (tokenizer, session, time.CreateTimer(_ => Unload(), null, IdleTimeout, Timeout.InfiniteTimeSpan));
    }

    private void Unload()
    {
        _turn.Wait();
        _loaded?.Session.Dispose();
        _loaded?.Idle.Dispose();
        _loaded = null;
        _turn.Release();
        OnnxLibrary.TrimHeap();
    }

    // As in BERT's training. The library's default drops symbols such as = and does not split at underscores.
    [GeneratedRegex(@"[\p{L}\p{M}\p{N}]+|\S")]
    private static partial Regex WordOrSymbol();
}
