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
internal sealed record MoneyReturned(Amount Amount) : IInternalMessage;

/// <summary>A session spent an amount.</summary>
internal sealed record MoneySpent(Amount Amount) : IInternalMessage;

/// <summary>Routes events from entities to the peer's metrics and dashboard. Both run on the gateway, so that they cover the whole peer.</summary>
internal static class Reports
{
    /// <summary>
    /// Reports a <see cref="MoneyEarned"/>, <see cref="MoneyReturned"/>, <see cref="MoneySpent"/> or <see cref="Contracts.Activity"/> event. A member's unsent
    /// reports are lost if it is killed.
    /// </summary>
    public static void Report(this ActorSystem system, object happened)
    {
        if (PeerCluster.Of(system) is { IsGateway: false } cluster)
        {
            cluster.Reporter.Tell(happened, ActorRefs.NoSender);
            return;
        }

        switch (happened)
        {
            case MoneyEarned earned:
                PeerTelemetry.Earned(earned.Amount);
                break;
            case MoneyReturned returned:
                PeerTelemetry.Returned(returned.Amount);
                break;
            case MoneySpent spent:
                PeerTelemetry.Spent(spent.Amount);
                break;
            case CallServed served:
                PeerTelemetry.Record(PeerTelemetry.ServedCalls, served.Tool, served.Error, served.Duration);
                system.EventStream.Publish(served);
                break;
            default:
                system.EventStream.Publish(happened);
                break;
        }
    }
}

/// <summary>Sends a member's reports to the gateway in batches.</summary>
internal sealed class ReporterActor : HandlerActor, IWithTimers
{
    private const int MostInOne = 1000;
    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(100);
    private readonly PeerCluster _cluster;
    private readonly List<object> _events = [];

    public ReporterActor(PeerCluster cluster)
    {
        _cluster = cluster;
        Receive<Flush>(_ => Send());
        ReceiveAny(Add);
    }

    public ITimerScheduler Timers { get; set; } = null!;

    private void Add(object happened)
    {
        _events.Add(happened);
        if (_events.Count == 1)
        {
            Timers.StartSingleTimer(nameof(Flush), new Flush(), Delay);
        }
        else if (_events.Count == MostInOne)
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
