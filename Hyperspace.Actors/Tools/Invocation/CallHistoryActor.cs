using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Microsoft.Data.Sqlite;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Writes the <see cref="CallServed"/> events of all of the peer's processes to the call history in batches, and answers queries.</summary>
internal sealed class CallHistoryActor : HandlerActor, IWithTimers
{
    private const int MaxBatchSize = 500;
    private static readonly TimeSpan FlushDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly List<(bool, CallServed)> _pending = [];
    private readonly List<(bool, CallServed)> _unwritten = [];
    private readonly BoundedDictionary<(string Tool, PayerId? Caller), bool> _failed = new(ToolLimits.MaxLoggedCalls);
    private readonly CallHistoryStore _store;
    private string? _problem;

    public CallHistoryActor(PeerOptions options, ToolResultCache results, FileStore files, IPeerDirectory directory, TimeProvider time)
    {
        var retention = options.Retention.Traces;
        var path = Path.Combine(options.DataDirectory, CallHistoryStore.FileName);
        _store = new CallHistoryStore(path, retention, CallHistoryStore.Shared.GetWriterFactory(options, _log));
        Receive<CallServed>(call => Add(call.Caller is { } caller && directory.IsTrusted(caller.Value), call));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult(_problem)));
        Receive<FlushDue>(_ => Flush());
        Receive<RetryDue>(_ => Write());
        Receive<ExpiryDue>(_ =>
        {
            UseStore(() => _store.Expire(time.GetUtcNow()));
            results.ExpireAsync(time.GetUtcNow().ToUnixTimeMilliseconds() - (long)retention.TotalMilliseconds).LogFailure(_log, "expire paid results");
        });
        Receive<EraseResults>(erase =>
            Task.WhenAll(results.EraseAsync(erase.Tags), files.EraseAsync(erase.Tags.Select(FileHolder.Call)))
                .PipeTo(Sender, Self, () => Akka.Done.Instance, e => new Refusal(ErrorCodes.JournalFailed, e.Message))
        );
        Receive<CountServedCalls>(_ =>
        {
            Flush();
            UseStore(() => Sender.Tell(_store.Count()), Sender);
        });
        Receive<ListServedCalls>(query =>
        {
            Flush();
            UseStore(() => Sender.Tell(_store.List(query)), Sender);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Timers.StartPeriodicTimer(nameof(ExpiryDue), new ExpiryDue(), TimeSpan.Zero, ExpiryInterval);

    protected override void PostStop()
    {
        Flush();
        _store.Dispose();
    }

    private void Add(bool isTrusted, CallServed call)
    {
        _pending.Add((isTrusted, call));
        if (_pending.Count == 1)
        {
            Timers.StartSingleTimer(nameof(FlushDue), new FlushDue(), FlushDelay);
        }
        else if (_pending.Count == MaxBatchSize)
        {
            Flush();
        }
    }

    private void Flush()
    {
        if (_pending.Count > 0)
        {
            // While writes fail, only the latest calls are kept.
            _unwritten.AddRange(_pending);
            _unwritten.RemoveRange(0, Math.Max(0, _unwritten.Count - MaxBatchSize));
            Write();
            foreach (var tool in _pending.Select(pending => pending.Item2).Where(TrackRepair).Select(call => call.Tool).Distinct())
            {
                Context.System.EventStream.Publish(new CallRepaired(tool));
            }

            _pending.Clear();
        }
    }

    private void Write() =>
        UseStore(() =>
        {
            _store.Add(_unwritten);
            _unwritten.Clear();
        });

    /// <summary>Notes a failed call, and returns whether a call is its caller's first success after one.</summary>
    private bool TrackRepair(CallServed call)
    {
        if (call.Ok)
        {
            return _failed.Remove((call.Tool, call.Caller));
        }

        _failed[(call.Tool, call.Caller)] = true;
        return false;
    }

    private void UseStore(Action work, IActorRef? replyTo = null)
    {
        try
        {
            work();
            _problem = null;
        }
        catch (Exception e) when (e is SqliteException or IOException or UnauthorizedAccessException or DatabaseException)
        {
            var remedy = e is DatabaseException ? "" : $" Check the disk, or stop the peer and delete {CallHistoryStore.FileName}.";
            _problem = $"The call history is unavailable: {e.Message}{remedy}";
            _log.Warning("{0}", _problem);

            // Without a retry, the problem would be reported until the next call, long after the disk has recovered.
            Timers.StartSingleTimer(nameof(RetryDue), new RetryDue(), RetryDelay);
            replyTo?.Tell(new Refusal(ErrorCodes.Internal, _problem));
        }
    }

    private sealed record FlushDue;

    private sealed record RetryDue;

    private sealed record ExpiryDue;
}
