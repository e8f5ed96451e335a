using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Contracts;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Transport;

/// <summary>
/// The base class for supervisors that keep one child actor running. The supervisor holds the state that the child needs after a restart. A child that crashes
/// is restarted and keeps its mailbox. A child that stops is recreated. In both cases, the supervisor restores the child's state. Network connections and
/// streams stay open throughout.
/// </summary>
internal abstract partial class Guardian : HandlerActor, IWithTimers
{
    private const int MaxRestarts = 10;
    private static readonly TimeSpan RestartWindow = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RecreateDelay = TimeSpan.FromMilliseconds(200);
    private readonly Props _props;
    private readonly ILogger _logger;
    private IActorRef? _child;

    protected Guardian(Props child, ILogger logger)
    {
        _props = child;
        _logger = logger;
        Receive<Terminated>(m =>
        {
            if (m.ActorRef.Equals(_child))
            {
                LogStopped(Self.Path.Name);
                _child = null;
                Timers.StartSingleTimer(nameof(RecreateChild), RecreateChild.Instance, RecreateDelay);
            }
            else
            {
                OnWatchedTerminated(m.ActorRef);
            }
        });
        Receive<HealthProbe>(ForwardToChild);
        Receive<RecreateChild>(_ =>
        {
            Start();
            RestoreState(_child!);
        });
        Receive<Restarted>(_ =>
        {
            LogStopped(Self.Path.Name);
            RestoreState(Sender);
        });
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart() => Start();

    // A child that crashes repeatedly is stopped, then recreated after a delay.
    protected override SupervisorStrategy SupervisorStrategy() => new OneForOneStrategy(MaxRestarts, RestartWindow, _ => Directive.Restart);

    /// <summary>Sends the retained state to a restarted or recreated child.</summary>
    protected abstract void RestoreState(IActorRef child);

    /// <summary>Called when a watched actor other than the child terminates.</summary>
    protected virtual void OnWatchedTerminated(IActorRef watched) { }

    /// <summary>Forwards a command to the child, or replies with a refusal if the child is not running.</summary>
    protected void ForwardToChild(object command)
    {
        if (_child is not null)
        {
            _child.Forward(command);
        }
        else
        {
            Sender.Tell(new Refusal(ErrorCodes.RateLimited, "The peer component that handles this request is restarting. Retry shortly."));
        }
    }

    /// <summary>
    /// Forwards a command to the child actor, or drops the command if the child is not running. Use this method only for commands that
    /// <see cref="RestoreState"/> sends again when the child restarts.
    /// </summary>
    protected void ForwardIfRunning(object command) => _child?.Forward(command);

    private void Start() => _child = Context.Watch(Context.ActorOf(_props));

    [LoggerMessage(EventId = 2102, Level = LogLevel.Warning, Message = "The {Actor} actor stopped and is being restarted.")]
    private partial void LogStopped(string actor);

    /// <summary>A message in which the child actor tells its supervisor that it restarted and lost its state.</summary>
    public sealed record Restarted
    {
        /// <summary>The singleton instance.</summary>
        public static readonly Restarted Instance = new();
    }

    private sealed record RecreateChild
    {
        public static readonly RecreateChild Instance = new();
    }
}
