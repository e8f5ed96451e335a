using Akka.Actor;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>
/// The parent of a component's actors. It supervises them, and answers <see cref="HealthProbe"/> with a <see cref="RootHealth"/> for them and the
/// component's stores. It forwards no commands and runs no timer.
/// </summary>
internal sealed class RootActor : HandlerActor
{
    /// <summary>The time within which a child or a store must answer a health probe.</summary>
    public static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(3);

    /// <summary>The time for which a crash degrades the component's health, so that a monitor notices a crash loop.</summary>
    public static readonly TimeSpan CrashReportDuration = TimeSpan.FromMinutes(1);

    private readonly TimeProvider _time = Context.System.GetClock();
    private readonly Dictionary<string, Func<Task<HealthFault?>>> _checks = [];
    private (HealthFault Fault, long Timestamp)? _lastCrash;

    public RootActor(TaskCompletionSource<ActorCell> started)
    {
        Receive<Monitor>(monitor => OnMonitor(monitor.Actor, monitor.Probe));
        Receive<AddCheck>(add => _checks[add.Source] = add.CheckAsync);
        Receive<Terminated>(terminated => OnStopped(terminated.ActorRef.Path.Name));
        Receive<Crashed>(OnCrashed);
        Receive<HealthProbe>(_ => CheckAsync().PipeTo(Sender));
        started.TrySetResult((ActorCell)Context);
    }

    /// <summary>Adds a permanent actor to the health report. The actor must reply to <paramref name="Probe"/>.</summary>
    public sealed record Monitor(IActorRef Actor, object Probe) : INoSerializationVerificationNeeded;

    /// <summary>Adds a check to the health report. The check returns null if its source is healthy, and ends within <see cref="ProbeTimeout"/>.</summary>
    public sealed record AddCheck(string Source, Func<Task<HealthFault?>> CheckAsync) : INoSerializationVerificationNeeded;

    /// <summary>Reports that a child, or an actor below it, has thrown an exception.</summary>
    public sealed record Crashed(string Child, string ExceptionType) : INoSerializationVerificationNeeded;

    /// <summary>
    /// Restarts only the child that failed, so that its reference, its mailbox and its siblings are unaffected. A child that fails to start is stopped,
    /// because restarts would spin. A child whose start can fail therefore uses <see cref="Supervision.RestartAfterStop"/>.
    /// </summary>
    protected override SupervisorStrategy SupervisorStrategy() =>
        new ReportingStrategy(exception => exception is ActorInitializationException ? Directive.Stop : Directive.Restart);

    private static async Task<HealthFault?> ProbeAsync(IActorRef actor, object probe)
    {
        try
        {
            return await actor.AskAsync<object>(probe, ProbeTimeout).ConfigureAwait(false) switch
            {
                HealthProbeResult { Problem: { } problem } => new HealthFault(actor.Path.Name, problem, IsDown: false),
                Refusal refusal => new HealthFault(actor.Path.Name, refusal.Message, IsDown: true),
                _ => null,
            };
        }
        catch (AskTimeoutException e)
        {
            return new HealthFault(actor.Path.Name, e.Message, IsDown: true);
        }
    }

    private void OnMonitor(IActorRef actor, object probe)
    {
        Context.Watch(actor);
        _checks[actor.Path.Name] = () => ProbeAsync(actor, probe);
    }

    private void OnStopped(string child) => _checks[child] = () => Task.FromResult<HealthFault?>(new(child, "The actor has stopped.", IsDown: true));

    private void OnCrashed(Crashed crash)
    {
        var fault = new HealthFault(crash.Child, $"An actor crashed with {crash.ExceptionType} in the last minute.", IsDown: false);
        _lastCrash = (fault, _time.GetTimestamp());
    }

    private async Task<RootHealth> CheckAsync()
    {
        var crash = _lastCrash is { } last && _time.GetElapsedTime(last.Timestamp) < CrashReportDuration ? last.Fault : null;
        var faults = await Task.WhenAll(_checks.Values.Select(check => check())).ConfigureAwait(false);
        return new RootHealth([.. faults.Append(crash).OfType<HealthFault>()]);
    }
}

/// <summary>A one-for-one strategy that logs each failure and reports it to the <see cref="RootActor"/> above the failed actor.</summary>
internal sealed class ReportingStrategy(Func<Exception, Directive> decide) : OneForOneStrategy(decide)
{
    protected override void LogFailure(IActorContext context, IActorRef child, Exception cause, Directive directive)
    {
        base.LogFailure(context, child, cause, directive);

        // The rest of the path and the exception's message may contain a user's text.
        if (child.Path.Elements is ["user", var root, var name, ..])
        {
            context.ActorSelection($"/user/{root}").Tell(new RootActor.Crashed(name, cause.GetBaseException().GetType().Name));
        }
    }
}
