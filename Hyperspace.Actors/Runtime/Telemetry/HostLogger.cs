using System.Globalization;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Dispatch;
using Akka.Event;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Runtime.Telemetry;

/// <summary>Passes the host's logger factory to the actor system.</summary>
internal sealed class HostLoggerSetup(ILoggerFactory loggers) : Setup
{
    /// <summary>The host's logger factory.</summary>
    public ILoggerFactory Loggers => loggers;
}

/// <summary>
/// Forwards actor log events to the host's logging, with the actor's class as the category. This logger replaces the one from Akka.Hosting, which writes all
/// events under one category and puts Akka's metadata into the message text.
/// </summary>
internal sealed class HostLogger : ActorBase, IRequiresMessageQueue<ILoggerMessageQueueSemantics>
{
    private readonly Dictionary<Type, ILogger> _loggers = [];
    private readonly ILoggerFactory _factory = Context.System.Settings.Setup.Get<HostLoggerSetup>().Value.Loggers;

    protected override bool Receive(object message)
    {
        switch (message)
        {
            case InitializeLogger:
                Sender.Tell(new LoggerInitialized());
                return true;
            case LogEvent evt:
                Write(evt);
                return true;
            default:
                return false;
        }
    }

    private void Write(LogEvent evt)
    {
        if (!_loggers.TryGetValue(evt.LogClass, out var logger))
        {
            logger = _factory.CreateLogger(evt.LogClass);
            _loggers.Add(evt.LogClass, logger);
        }

        var level = evt.LogLevel() switch
        {
            _ when Context.System.Settings.HasCluster && IsUnreachableMemberNoise(evt) => Microsoft.Extensions.Logging.LogLevel.Debug,
            Akka.Event.LogLevel.DebugLevel => Microsoft.Extensions.Logging.LogLevel.Debug,
            Akka.Event.LogLevel.InfoLevel => Microsoft.Extensions.Logging.LogLevel.Information,
            Akka.Event.LogLevel.WarningLevel => Microsoft.Extensions.Logging.LogLevel.Warning,
            _ => Microsoft.Extensions.Logging.LogLevel.Error,
        };
        logger.Log(level, default, evt.Message, evt.Cause, static (text, _) => Convert.ToString(text, CultureInfo.InvariantCulture) ?? "");
    }

    /// <summary>
    /// Returns whether a log event only reports another failed attempt to reach a lost cluster process. Akka logs such an event, with a stack trace, on every
    /// attempt. These events are redundant, because <see cref="Actors.Runtime.Cluster.Membership.ClusterMembershipActor"/> already logs the loss once.
    /// </summary>
    private static bool IsUnreachableMemberNoise(LogEvent evt)
    {
        if (evt.Cause?.GetType().Name is "EndpointDisassociatedException" or "InvalidAssociation" or "ShutDownAssociation" or "HopelessAssociation")
        {
            return true;
        }

        var logNamespace = evt.LogClass.Namespace ?? "";
        var isFromRemoting =
            logNamespace.StartsWith("Akka.Remote", StringComparison.Ordinal) || logNamespace.StartsWith("Akka.Cluster", StringComparison.Ordinal);
        return isFromRemoting && (evt is Warning || evt.Cause is null);
    }
}

/// <summary>
/// The logger that Akka uses before the host's logging starts and after it stops. Writes only warnings and errors, and writes them to stderr because other
/// programs parse stdout.
/// </summary>
internal sealed class FallbackLogger : MinimalLogger
{
    protected override void Log(object message)
    {
        // A follower that has left its cluster can still address the former leader.
        if (message is LogEvent { Cause: not Akka.Remote.RemoteTransportException } evt && evt.LogLevel() >= Akka.Event.LogLevel.WarningLevel)
        {
            Console.Error.WriteLine(evt.ToString().ReplaceLineEndings(" "));
        }
    }
}
