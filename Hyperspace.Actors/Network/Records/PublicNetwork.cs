using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Libp2p;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Records;

/// <summary>The services through which public records travel.</summary>
internal sealed record PublicNetwork(
    IIndex Index,
    IGossip Gossip,
    ISwitch Switch,
    IPeerDirectory Directory,
    ITrafficBudget Traffic,
    LearningOptions Options,
    TimeProvider Time,
    ILogger<PublicExchange> Logger
)
{
    private volatile Failure? _lastIndexFailure;

    /// <summary>The current time.</summary>
    public DateTimeOffset Now => Time.GetUtcNow();

    /// <summary>The health problem if a step of <see cref="TryOnIndexAsync"/> failed in the last minute, or null.</summary>
    public string? IndexProblem => _lastIndexFailure is { } last && Time.GetElapsedTime(last.Timestamp) < RootActor.CrashReportDuration ? last.Problem : null;

    /// <summary>Runs a read or write of the index like <see cref="TryAsync"/>, and also reports its failure as the <see cref="IndexProblem"/>.</summary>
    public async Task TryOnIndexAsync(string action, RecordKind kind, Func<Task> step)
    {
        if (!await TryAsync(action, kind, step).ConfigureAwait(false))
        {
            _lastIndexFailure = new Failure($"Failed to {action} public records of type {kind.Types[0].EnvelopeType} in the last minute.", Time.GetTimestamp());
        }
    }

    /// <summary>Runs a step of the exchange, and returns whether it succeeded. A failure is logged, because no caller could handle it.</summary>
    public async Task<bool> TryAsync(string action, RecordKind kind, Func<Task> step)
    {
        try
        {
            await step().ConfigureAwait(false);
            return true;
        }
        catch (Exception e)
        {
            var isStopping = e is OperationCanceledException or ObjectDisposedException;
            ExchangeLog.Failed(Logger, isStopping ? LogLevel.Debug : LogLevel.Warning, action, kind.Types[0].EnvelopeType, e.Message);
            return false;
        }
    }

    private sealed record Failure(string Problem, long Timestamp);
}

internal static partial class ExchangeLog
{
    [LoggerMessage(EventId = 3120, Message = "Failed to {Action} public records of type {Type}: {Error}")]
    public static partial void Failed(ILogger logger, LogLevel level, string action, string type, string error);
}
