using Hyperspace.Actors.Runtime.Common;

namespace Hyperspace.Actors.Runtime.Configuration;

/// <summary>The HTTP API that a model endpoint implements.</summary>
public enum ModelWire
{
    /// <summary>The OpenAI API for chat completions and embeddings, at a base URL such as <c>http://127.0.0.1:8000/v1</c>.</summary>
    OpenAI,

    /// <summary>The native Ollama API, at a base URL such as <c>http://127.0.0.1:11434</c>.</summary>
    Ollama,
}

/// <summary>A chat model: a <see cref="ModelEndpoint"/> or a <see cref="MeshModel"/>.</summary>
public interface IChatModel;

/// <summary>A text embedding model: a <see cref="ModelEndpoint"/>, a <see cref="MeshModel"/> or an <see cref="OnnxModel"/>.</summary>
public interface IEmbeddingModel
{
    /// <summary>
    /// Returns the name under which this model's embedding vectors are stored. Vectors stored under a different name came from another model and are ignored.
    /// </summary>
    string GetVectorSpaceName();
}

/// <summary>A model in a local folder that runs on ONNX Runtime.</summary>
/// <param name="Folder">The absolute path of the folder that contains <see cref="ModelFile"/> and <see cref="VocabularyFile"/>.</param>
public sealed record OnnxModel(string Folder) : IEmbeddingModel
{
    /// <summary>The name of the file that contains the neural network.</summary>
    public const string ModelFile = "model.onnx";

    /// <summary>The name of the file that contains the BERT WordPiece vocabulary, one token per line.</summary>
    public const string VocabularyFile = "vocab.txt";

    /// <summary>The model that ships with the peer: all-MiniLM-L6-v2.</summary>
    public static OnnxModel Default { get; } = new(Path.Combine(AppContext.BaseDirectory, "model"));

    /// <summary>Returns the path of a file in the model's folder.</summary>
    public string GetFilePath(string file) => Path.Combine(Folder, file);

    /// <inheritdoc/>
    public string GetVectorSpaceName()
    {
        // The model in the folder may be replaced. Identify it by file size and time, because hashing hundreds of megabytes at every start would be too slow.
        return this == Default ? "all-MiniLM-L6-v2" : $"onnx {Folder} {Stamp(ModelFile)} {Stamp(VocabularyFile)}";

        string Stamp(string file) =>
            new FileInfo(GetFilePath(file)) is { Exists: true } info ? FormattableString.Invariant($"{info.Length}-{info.LastWriteTimeUtc.Ticks}") : "none";
    }
}

/// <summary>A model that is served by an HTTP endpoint.</summary>
/// <param name="Api">The API that the endpoint implements.</param>
/// <param name="Url">The base URL of the endpoint.</param>
/// <param name="Model">The name of the model at the endpoint.</param>
/// <param name="ApiKey">The API key to send as a bearer token, or null to send none. The key is never logged.</param>
public sealed record ModelEndpoint(ModelWire Api, Uri Url, string Model, string? ApiKey) : IChatModel, IEmbeddingModel
{
    /// <summary>The environment variable that the user named for the key, or null.</summary>
    public string? KeyVariable { get; init; }

    /// <summary>Whether a provider may bill the requests. The peer does not know that price, so a scoped token cannot use the model.</summary>
    internal bool IsBilled => ApiKey is not null;

    /// <inheritdoc/>
    public string GetVectorSpaceName() => Model;

    /// <inheritdoc/>
    public override string ToString() => $"{Model} at {Url.GetOrigin()} ({Api})";
}

/// <summary>A model that this peer or another peer sells.</summary>
/// <param name="Name">The model's name. A chat model can be <c>auto</c>.</param>
public sealed record MeshModel(string Name) : IChatModel, IEmbeddingModel
{
    /// <inheritdoc/>
    public string GetVectorSpaceName() => $"mesh {Name}";
}

/// <summary>Limits on the runs that a peer stores on disk. Local runs have separate limits, so runs from other peers never evict them.</summary>
public sealed record ExperienceLimits
{
    /// <summary>
    /// The maximum total number of stored runs from other peers, counting all task types. Eviction starts with the task types that have the most runs.
    /// </summary>
    public int MaxRecords { get; init; } = 1_000_000;

    /// <summary>The maximum number of other peers' public runs per task type.</summary>
    public int MaxRecordsPerTaskType { get; init; } = 65_536;

    /// <summary>The maximum number of runs per author and task type.</summary>
    public int MaxRecordsPerAuthor { get; init; } = 16_384;

    /// <summary>The maximum size of other peers' public runs per task type, in bytes.</summary>
    public long MaxBytesPerTaskType { get; init; } = 256L << 20;

    /// <summary>The maximum disk space, in bytes, for the runs and outlines of all strangers together. If null, the default of 2.5 MB applies.</summary>
    public long? MaxStrangerBytes { get; init; }
}

/// <summary>Options for learning from runs. All models are optional.</summary>
public sealed record LearningOptions
{
    /// <summary>The model that plans tasks on request, or null if callers must supply the plan.</summary>
    public IChatModel? Planner { get; init; }

    /// <summary>The model that reflects on all of this peer's runs, or null if each adapter's model reflects on its own runs.</summary>
    public IChatModel? ReflectionModel { get; init; }

    /// <summary>The maximum number of tokens that reflection uses per UTC day. 0 turns reflection off. The default is 100,000.</summary>
    public long MaxReflectionTokens { get; init; } = 100_000;

    /// <summary>The percentage of conversations that receive no lessons from feedback, until a gain is established. The default is 10.</summary>
    public int HoldoutPercent { get; init; } = 10;

    /// <summary>
    /// The model that computes embeddings for all searches, or null to match only words. The command line sets <see cref="OnnxModel.Default"/>.
    /// </summary>
    public IEmbeddingModel? Embedder { get; init; }

    /// <summary>
    /// The maximum number of gossiped records accepted per minute from one author for one task type. Records over the limit are dropped. The best of them
    /// are fetched from the index later.
    /// </summary>
    public int MaxRecordsPerAuthorPerMinute { get; init; } = 120;

    /// <summary>
    /// The minimum interval between index reads for a task type or capability that is in use. The same value limits the backoff between repeated
    /// publications. The default is one hour.
    /// </summary>
    public TimeSpan RefreshInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The factor that scales the daily byte budgets for public runs, lessons and matrix sums. The default is 1.</summary>
    public double TrafficBudgetFactor { get; init; } = 1;

    /// <summary>
    /// The approximate memory limit, in bytes, for the learning data of all task types in a process. When the limit is exceeded, the least recently used task
    /// type is unloaded until it is needed again. The most recently used task type stays loaded even if it alone exceeds the limit.
    /// </summary>
    public long MemoryBudgetBytes { get; init; } = 128L << 20;

    /// <summary>The limits on stored runs.</summary>
    public ExperienceLimits Experience { get; init; } = new();

    /// <summary>
    /// The number of independent confirmations that an unknown peer needs before it is trusted. Each other peer that reports the same results as the unknown
    /// peer counts as one confirmation.
    /// </summary>
    public int Confirmations { get; init; } = 2;
}
