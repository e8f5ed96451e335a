namespace Hyperspace.Host.Endpoints.Inference.Common;

/// <summary>Limits of the model API under <c>/v1</c>.</summary>
internal static class ModelApiLimits
{
    /// <summary>The maximum size of a request that is forwarded, in bytes. Translation accepts 16 MiB, and another peer 4 MiB.</summary>
    public const int MaxRequestBytes = 64 * 1024 * 1024;

    /// <summary>The maximum size of the requests whose responses have not started, in bytes. Further requests wait.</summary>
    public const int MaxBytesInFlight = 1024 * 1024 * 1024;

    /// <summary>The maximum size of a provider's unstreamed response, or of one event, in bytes.</summary>
    public const int MaxResponseBytes = 256 * 1024 * 1024;

    /// <summary>The maximum nesting of a forwarded request's JSON.</summary>
    public const int MaxJsonDepth = 256;

    /// <summary>The maximum number of characters of a response that are held in memory, including its logprobs.</summary>
    public const int MaxAnswerCharacters = 32 * 1024 * 1024;

    /// <summary>The maximum number of events that are written to a stream without a flush, which applies backpressure.</summary>
    public const int MaxUnflushedEvents = 128;

    /// <summary>The maximum number of responses and output items that are stored for later requests to the Responses API.</summary>
    public const int MaxStoredEntries = 8192;

    /// <summary>The maximum number of entries of providers' state, such as thought signatures. A translated tool call has two.</summary>
    public const int MaxStoredStates = 32_768;

    /// <summary>The maximum total size of the stored responses and output items, and separately of the stored state, in bytes of JSON.</summary>
    public const int MaxStoredBytes = 64 * 1024 * 1024;

    /// <summary>The maximum number of tools in a request to the Responses API.</summary>
    public const int MaxTools = 1024;

    /// <summary>The maximum number of agents, one per token and task type, whose runs are tracked. The least recently used one is dropped first.</summary>
    public const int MaxAttachedAgents = 5000;

    /// <summary>The size of all runs that wait for tool results, in characters, above which the largest agents' runs are recorded early.</summary>
    public const int MaxOpenRunCharacters = 128 * 1024 * 1024;

    /// <summary>The maximum time that a provider may stay silent.</summary>
    public static readonly TimeSpan ProviderTimeout = TimeSpan.FromHours(1);

    /// <summary>The maximum time that a request waits for its lessons.</summary>
    public static readonly TimeSpan LessonTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The maximum time that a streaming request's status is held back while the model is silent.</summary>
    public static readonly TimeSpan StatusTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The interval between the keep-alives of a stream.</summary>
    public static readonly TimeSpan KeepAliveInterval = TimeSpan.FromSeconds(15);

    /// <summary>The time that a client has to read the error event of a broken stream before its connection is aborted.</summary>
    public static readonly TimeSpan AbortDelay = TimeSpan.FromSeconds(1);
}
