using System.Globalization;
using Akka.Actor;
using Akka.Actor.Setup;
using Akka.Dispatch;
using Akka.Event;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Telemetry;

/// <summary>Where the log lines of actors go.</summary>
internal sealed class HostLoggerSetup(ILoggerFactory loggers) : Setup
{
    /// <summary>The host's loggers.</summary>
    public ILoggerFactory Loggers => loggers;
}

/// <summary>Hands the log lines of actors to the host's log, each under its class: Akka.Hosting's own logger writes all of them under one name, with what Akka
/// knows of them as text.</summary>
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
            case LogEvent happened:
                Write(happened);
                return true;
            default:
                return false;
        }
    }

    private void Write(LogEvent happened)
    {
        if (!_loggers.TryGetValue(happened.LogClass, out var logger))
        {
            _loggers.Add(happened.LogClass, logger = _factory.CreateLogger(happened.LogClass));
        }

        var level = happened.LogLevel() switch
        {
            _ when Context.System.Settings.HasCluster && IsOfLostMember(happened) => Microsoft.Extensions.Logging.LogLevel.Debug,
            Akka.Event.LogLevel.DebugLevel => Microsoft.Extensions.Logging.LogLevel.Debug,
            Akka.Event.LogLevel.InfoLevel => Microsoft.Extensions.Logging.LogLevel.Information,
            Akka.Event.LogLevel.WarningLevel => Microsoft.Extensions.Logging.LogLevel.Warning,
            _ => Microsoft.Extensions.Logging.LogLevel.Error,
        };
        logger.Log(level, default, happened.Message, happened.Cause, static (text, _) => Convert.ToString(text, CultureInfo.InvariantCulture) ?? "");
    }

    /// <summary>Akka tells of each attempt to reach a process that is gone, with stacks; the cluster's own actor tells of it once.</summary>
    private static bool IsOfLostMember(LogEvent happened) =>
        happened.Cause?.GetType().Name is "EndpointDisassociatedException" or "InvalidAssociation" or "ShutDownAssociation" or "HopelessAssociation"
        || (
            (happened is Warning || happened.Cause is null)
            && happened.LogClass.Namespace is { } part
            && (part.StartsWith("Akka.Remote", StringComparison.Ordinal) || part.StartsWith("Akka.Cluster", StringComparison.Ordinal))
        );
}

/// <summary>What Akka has to say before the host's log listens and after it has stopped: problems only, and never on stdout, which programs read.</summary>
internal sealed class FallbackLogger : MinimalLogger
{
    protected override void Log(object message)
    {
        if (message is LogEvent happened && happened.LogLevel() >= Akka.Event.LogLevel.WarningLevel)
        {
            Console.Error.WriteLine(happened.ToString().ReplaceLineEndings(" "));
        }
    }
}
