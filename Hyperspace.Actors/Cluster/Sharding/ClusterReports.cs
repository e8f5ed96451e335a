using Akka.Actor;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Money;

namespace Hyperspace.Actors.Cluster.Sharding;

/// <summary>This peer received a payment.</summary>
internal sealed record MoneyEarned(Amount Amount) : IInternalMessage;

/// <summary>This peer refunded a payment that it had received.</summary>
internal sealed record MoneyRefunded(Amount Amount) : IInternalMessage;

/// <summary>A session spent an amount.</summary>
internal sealed record MoneySpent(Amount Amount) : IInternalMessage;

/// <summary>Routes events from entities to the peer's metrics and dashboard. Both run on the gateway, so that they cover the whole peer.</summary>
internal static class ClusterReports
{
    /// <summary>
    /// Reports a <see cref="MoneyEarned"/>, <see cref="MoneyRefunded"/>, <see cref="MoneySpent"/> or <see cref="Contracts.Activity"/> event. A member's unsent
    /// reports are lost if it is killed.
    /// </summary>
    public static void Report(this ActorSystem system, object evt)
    {
        if (PeerCluster.For(system) is { IsGateway: false } cluster)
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

/// <summary>Sends a member's reports to the gateway in batches.</summary>
internal sealed class ReporterActor : HandlerActor, IWithTimers
{
    private const int MaxBatchSize = 1000;
    private static readonly TimeSpan FlushDelay = TimeSpan.FromMilliseconds(100);
    private readonly PeerCluster _cluster;
    private readonly List<object> _events = [];

    public ReporterActor(PeerCluster cluster)
    {
        _cluster = cluster;
        Receive<Flush>(_ => Send());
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
            _cluster.Gateway.Tell(new GatewayCommands.Report([.. _events]), ActorRefs.NoSender);
            _events.Clear();
        }
    }

    private sealed record Flush;
}
