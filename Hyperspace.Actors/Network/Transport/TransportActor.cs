using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// An actor under <c>/user/transport</c> through which the primitives use the network. It owns no socket, so its work on the network outlives a
/// restart. It is degraded for a minute after it has lost or refused a message.
/// </summary>
internal abstract class TransportActor : HandlerActor
{
    private readonly TimeProvider _time = Context.System.GetClock();
    private (string Problem, long Timestamp)? _lastProblem;

    protected TransportActor()
    {
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult(RecentProblem)));
        Receive<TransportMailbox.Overflowed>(_ => Report("Requests were refused, because too many were waiting."));
        Receive<Trouble>(trouble => Report(trouble.Problem));
    }

    private string? RecentProblem => _lastProblem is { } last && _time.GetElapsedTime(last.Timestamp) < RootActor.CrashReportDuration ? last.Problem : null;

    // The base methods call PostStop and PreStart.
    protected override void PreRestart(Exception reason, object message) { }

    protected override void PostRestart(Exception reason) { }

    /// <summary>Degrades the actor's health, and logs the problem unless it continues.</summary>
    protected void Report(string problem)
    {
        if (RecentProblem != problem)
        {
            Context.GetLogger().Warning("{0}", problem);
        }

        _lastProblem = (problem, _time.GetTimestamp());
    }

    /// <summary>Reports a problem from another thread.</summary>
    protected sealed record Trouble(string Problem);
}
