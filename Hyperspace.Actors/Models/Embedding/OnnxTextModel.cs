using System.Numerics.Tensors;
using Hyperspace.Actors.Configuration;
using Microsoft.ML.OnnxRuntime;
using Microsoft.ML.OnnxRuntime.Tensors;
using Microsoft.ML.Tokenizers;

namespace Hyperspace.Actors.Models.Embedding;

/// <summary>A loaded BERT-style sentence encoder that converts WordPiece tokens into one vector per text. This type is not thread-safe.</summary>
internal sealed class OnnxTextModel : IDisposable
{
    /// <summary>The maximum number of tokens per text, including the two special tokens. Longer texts are truncated.</summary>
    public const int MaxTokens = 256;

    private const string InputIds = "input_ids";
    private const string AttentionMask = "attention_mask";
    private const string TokenTypeIds = "token_type_ids";

    private readonly OnnxModel _model;
    private readonly BertTokenizer _tokenizer;
    private readonly InferenceSession _session;

    private OnnxTextModel(OnnxModel model, BertTokenizer tokenizer, InferenceSession session) => (_model, _tokenizer, _session) = (model, tokenizer, session);

    /// <summary>Loads a model from its folder.</summary>
    /// <exception cref="ModelResponseException">
    /// The model cannot be read, the model requires inputs other than WordPiece tokens, or <see cref="OnnxLibrary"/> is not available.
    /// </exception>
    public static OnnxTextModel Load(OnnxModel model)
    {
        if (!OnnxLibrary.IsAvailable(out var reason))
        {
            throw new ModelResponseException(reason);
        }

        try
        {
            var tokenizer = BertTokenizer.Create(
                model.GetFilePath(OnnxModel.VocabularyFile),
                new BertOptions { LowerCaseBeforeTokenization = true, RemoveNonSpacingMarks = true }
            );

            // Use half of the cores, so that the rest of the peer stays responsive.
            using var options = new SessionOptions
            {
                IntraOpNumThreads = Math.Max(1, Environment.ProcessorCount / 2),
                InterOpNumThreads = 1,
                LogSeverityLevel = OrtLoggingLevel.ORT_LOGGING_LEVEL_ERROR,
            };
            var loaded = new OnnxTextModel(model, tokenizer, new InferenceSession(model.GetFilePath(OnnxModel.ModelFile), options));
            if (loaded.FindUnsupportedInput() is { } unsupportedInput)
            {
                loaded.Dispose();
                throw loaded.CreateUnusableModelException(
                    $"it requires the input {unsupportedInput}, but only {InputIds}, {AttentionMask} and {TokenTypeIds} of type int64 are supported"
                );
            }

            return loaded;
        }
        catch (Exception e) when (e is OnnxRuntimeException or IOException or UnauthorizedAccessException or ArgumentException or InvalidOperationException)
        {
            throw new ModelResponseException($"failed to load the model in {model.Folder}: {OneLine(e.Message)}");
        }
    }

    /// <summary>
    /// Returns one vector per text. If the model outputs an embedding for the whole sentence, this method returns that embedding. If the model outputs one
    /// vector per token, this method returns the mean of those vectors.
    /// </summary>
    /// <exception cref="ModelResponseException">Inference failed or the model's output has an unsupported type or shape.</exception>
    /// <exception cref="OperationCanceledException">The operation was canceled.</exception>
    public IReadOnlyList<float[]> Embed(IReadOnlyList<string> texts, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var tokens = texts.Select(t => _tokenizer.EncodeToIds(t, MaxTokens, addSpecialTokens: true, out _, out _)).ToList();
        var (rows, columns) = (tokens.Count, tokens.Max(t => t.Count));
        var inputs = new Dictionary<string, long[]>
        {
            [InputIds] = new long[rows * columns],
            [AttentionMask] = new long[rows * columns],
            [TokenTypeIds] = new long[rows * columns],
        };
        Array.Fill(inputs[InputIds], _tokenizer.PaddingTokenId);
        for (var row = 0; row < rows; row++)
        {
            for (var column = 0; column < tokens[row].Count; column++)
            {
                inputs[InputIds][(row * columns) + column] = tokens[row][column];
                inputs[AttentionMask][(row * columns) + column] = 1;
            }
        }

        var values = _session.InputNames.Select(name => OrtValue.CreateTensorValueFromMemory(inputs[name], [rows, columns])).ToList();
        try
        {
            using var run = new RunOptions();
            using var interrupt = cancellationToken.Register(() => run.Terminate = true);
            using var outputs = _session.Run(run, _session.InputNames, values, [_session.OutputNames[0]]);
            return ReadVectors(outputs[0], [.. tokens.Select(t => t.Count)], columns);
        }
        catch (OnnxRuntimeException e)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw CreateUnusableModelException(OneLine(e.Message));
        }
        finally
        {
            values.ForEach(v => v.Dispose());
        }
    }

    /// <summary>Frees the model's memory.</summary>
    public void Dispose() => _session.Dispose();

    // The output shape is texts × tokens × dimensions, or texts × dimensions.
    private List<float[]> ReadVectors(OrtValue output, int[] lengths, int columns)
    {
        var type = output.GetTensorTypeAndShape();
        var dimensions = type.Shape.Length > 0 ? type.Shape[^1] : 0;
        var perToken = type.Shape.Length == 3 && type.Shape[1] == columns;
        if (
            type.ElementDataType != TensorElementType.Float
            || dimensions is < 1 or > ModelEmbedder.MaxDimensions
            || type.Shape[0] != lengths.Length
            || !(perToken || type.Shape.Length == 2)
        )
        {
            throw CreateUnusableModelException(
                $"its first output is {type.ElementDataType} with shape {string.Join('×', type.Shape)}, but one float vector per text or per token "
                    + $"is required"
            );
        }

        var data = output.GetTensorDataAsSpan<float>();
        var width = (int)dimensions;
        var vectors = new List<float[]>();
        for (var row = 0; row < lengths.Length; row++)
        {
            if (!perToken)
            {
                vectors.Add(data.Slice(row * width, width).ToArray());
                continue;
            }

            var sum = new float[width];
            for (var column = 0; column < lengths[row]; column++)
            {
                TensorPrimitives.Add(sum, data.Slice(((row * columns) + column) * width, width), sum);
            }

            TensorPrimitives.Divide(sum, lengths[row], sum);
            vectors.Add(sum);
        }

        return vectors;
    }

    private string? FindUnsupportedInput() =>
        _session
            .InputMetadata.Where(input =>
                input.Key is not (InputIds or AttentionMask or TokenTypeIds) || input.Value.ElementDataType != TensorElementType.Int64
            )
            .Select(input => $"{input.Key} ({input.Value.ElementDataType})")
            .FirstOrDefault();

    private ModelResponseException CreateUnusableModelException(string reason) => new($"the model in {_model.Folder} cannot produce text embeddings: {reason}");

    private static string OneLine(string text) => text.ReplaceLineEndings(" ");
}
