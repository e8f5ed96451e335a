using Akka.Actor;
using Hyperspace.Actors.Runtime.Cluster.Transport;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Telemetry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Runtime.Cluster.Sharding;

/// <summary>An event that reports that this peer received a payment.</summary>
internal sealed record MoneyEarned(Amount Amount) : IInternalMessage;

/// <summary>An event that reports that this peer refunded a payment.</summary>
internal sealed record MoneyRefunded(Amount Amount) : IInternalMessage;

/// <summary>An event that reports that a session spent money.</summary>
internal sealed record MoneySpent(Amount Amount) : IInternalMessage;

/// <summary>
/// Routes events from entities to the peer's metrics and dashboard. The metrics and the dashboard run in the leader process, so that they cover all of the
/// peer's processes.
/// </summary>
internal static class ClusterMetricsReporter
{
    /// <summary>
    /// Sends an event to the peer's metrics or dashboard. The event can be a <see cref="MoneyEarned"/>, <see cref="MoneyRefunded"/>, <see cref="MoneySpent"/>
    /// or <see cref="Contracts.Activity"/>. If a follower is killed, the events that it has not yet sent to the leader are lost.
    /// </summary>
    public static void Report(this ActorSystem system, object evt)
    {
        if (PeerCluster.For(system) is { IsLeader: false } cluster)
        {
            cluster.Reporter.Tell(evt, ActorRefs.NoSender);
            return;
        }

        switch (evt)
        {
            case MoneyEarned earned:
                PeerTelemetry.RecordIncome(earned.Amount);
                break;
            case MoneyRefunded refunded:
                PeerTelemetry.RecordRefund(refunded.Amount);
                break;
            case MoneySpent spent:
                PeerTelemetry.RecordSpending(spent.Amount);
                break;
            case CallServed served:
                PeerTelemetry.Record(PeerTelemetry.ServedCalls, served.Tool, served.Error, served.Duration);
                system.EventStream.Publish(served);
                break;
            default:
                system.EventStream.Publish(evt);
                break;
        }
    }
}

/// <summary>Sends a follower's metrics and dashboard events to the leader in batches.</summary>
internal sealed class ReporterActor : HandlerActor, IWithTimers
{
    private const int MaxBatchSize = 1000;
    private static readonly TimeSpan FlushDelay = TimeSpan.FromSeconds(1);
    private readonly PeerCluster _cluster;
    private readonly List<object> _events = [];

    public ReporterActor(PeerCluster cluster)
    {
        _cluster = cluster;
        Receive<Flush>(_ => Send());
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult()));
        ReceiveAny(Add);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private void Add(object evt)
    {
        _events.Add(evt);
        if (_events.Count == 1)
        {
            Timers.StartSingleTimer(nameof(Flush), new Flush(), FlushDelay);
        }
        else if (_events.Count == MaxBatchSize)
        {
            Send();
        }
    }

    private void Send()
    {
        if (_events.Count > 0)
        {
            _cluster.Leader.Tell(new LeaderCommands.Report([.. _events]), ActorRefs.NoSender);
            _events.Clear();
        }
    }

    /// <summary>Sends the collected events now.</summary>
    internal sealed record Flush;
}
