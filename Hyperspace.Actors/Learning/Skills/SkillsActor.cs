using Akka.Actor;
using Akka.Event;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>Updates the search index and the followed folders after each change of a skill or a circle, and retries a failed update.</summary>
internal sealed class SkillsActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMinutes(1);

    private readonly ILoggingAdapter _log = Context.GetLogger();
    private readonly SkillService _skills;
    private bool _isUpdating;
    private bool _isStale;
    private bool _hasFailed;

    public SkillsActor(SkillService skills)
    {
        _skills = skills;
        Receive<Changed>(_ => Update());
        Receive<Updated>(updated => OnUpdated(updated.Error));
        Receive<HealthProbe>(_ => Sender.Tell(new HealthProbeResult(_hasFailed ? "The last update of the skills failed." : null)));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    /// <summary>Requests an update. All requests that arrive during an update share the next update.</summary>
    public sealed record Changed;

    protected override void PreStart()
    {
        Context.System.EventStream.Subscribe(Self, typeof(Changed));
        Update();
    }

    private void Update()
    {
        if (_isUpdating)
        {
            _isStale = true;
            return;
        }

        _isUpdating = true;
        _isStale = false;
        Task.Run(_skills.UpdateAsync).PipeTo(Self, success: () => new Updated(null), failure: error => new Updated(error));
    }

    private void OnUpdated(Exception? error)
    {
        _isUpdating = false;
        _hasFailed = error is not null;
        if (error is not null)
        {
            _log.Warning(RecordStore.IsFailure(error) ? null : error, "Failed to update the skills: {0} Retrying in a minute.", error.Message);
            Timers.StartSingleTimer(nameof(Changed), new Changed(), RetryInterval);
        }

        if (_isStale)
        {
            Update();
        }
    }

    private sealed record Updated(Exception? Error);
}
