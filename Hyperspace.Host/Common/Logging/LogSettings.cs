using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace Hyperspace.Host.Common.Logging;

/// <summary>The level and format of a peer's log, which is written to stderr.</summary>
/// <param name="Level">The minimum level to log.</param>
/// <param name="IsJson">Whether to write one JSON object per line instead of plain text.</param>
internal sealed record LogSettings(LogLevel Level, bool IsJson = false)
{
    private const string Variable = "HYPERSPACE_LOG";

    /// <summary>
    /// Returns the settings for a peer that is not run by the <c>start</c> command. The level is Warning unless the environment sets another level.
    /// </summary>
    public static LogSettings FromEnvironment() =>
        new(Terminal.GetVariable(Variable) is { Length: > 0 } level ? ParseLevel((level, Variable)) : LogLevel.Warning);

    /// <summary>Parses the name of a log level.</summary>
    /// <exception cref="CommandException">The name is not a log level.</exception>
    public static LogLevel ParseLevel((string Text, string Source) given)
    {
        if (Enum.TryParse<LogLevel>(given.Text, ignoreCase: true, out var level) && Enum.IsDefined(level))
        {
            return level;
        }

        throw CommandException.Usage($"{given.Source}: invalid log level '{given.Text}'. Use one of: {string.Join(", ", Enum.GetNames<LogLevel>())}.");
    }

    /// <summary>Replaces a host's logging providers with a console logger that uses these settings.</summary>
    public void AddTo(ILoggingBuilder logging)
    {
        logging.ClearProviders();
        logging.SetMinimumLevel(Level);

        // This category logs request URLs, and a WebSocket URL contains the API token. Telemetry export uses these filters too. At any enabled level, it also
        // creates an activity and a scope for each request.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        if (Level == LogLevel.None)
        {
            return;
        }

        logging.AddConsole(console =>
        {
            console.FormatterName = LogLineFormatter.FormatterName;
            console.LogToStandardErrorThreshold = LogLevel.Trace;

            // The parent process may not read stderr, and the peer must not block on it.
            console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
        });
        logging.Services.AddSingleton<ConsoleFormatter>(new LogLineFormatter(IsJson, RealTime.Clock));
        if (Level > LogLevel.Trace)
        {
            // Libraries log every request and state change. Keep only their warnings and errors.
            logging.AddFilter("Microsoft", LogLevel.Warning);
            logging.AddFilter("System", LogLevel.Warning);
            logging.AddFilter("Akka", LogLevel.Warning);

            // On a busy machine, sharding components wait a second for each other and log warnings. /healthz reports whether they work.
            logging.AddFilter("Akka.Cluster.Sharding", LogLevel.Error);

            // A degraded check would log a warning at every probe. 'status' and 'doctor' report it.
            logging.AddFilter("Microsoft.Extensions.Diagnostics.HealthChecks", LogLevel.Error);
        }

        // The host logs a failed start with a stack trace. The CLI already reports it in one sentence.
        logging.AddFilter("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.None);

        // The MCP SDK logs every canceled call and unknown name as an error with a stack trace. The tools log unexpected exceptions themselves.
        logging.AddFilter("ModelContextProtocol", LogLevel.Critical);

        // YARP logs each forwarded URL, which can contain a buyer's parameters, and each client disconnect.
        logging.AddFilter("Yarp", LogLevel.Error);
    }
}
