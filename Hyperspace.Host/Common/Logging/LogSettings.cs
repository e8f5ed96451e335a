using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Console;

namespace Hyperspace.Host.Common.Logging;

/// <summary>What a peer writes to its log, which is stderr, and in what form.</summary>
/// <param name="Level">Lines below it are left out.</param>
/// <param name="IsJson">An object a line, for programs; else text for people.</param>
internal sealed record LogSettings(LogLevel Level, bool IsJson = false)
{
    /// <summary>The environment variable for the level, without the <c>HYPERSPACE_</c> prefix.</summary>
    public const string LevelVariable = "LOG";

    private const string Variable = "HYPERSPACE_" + LevelVariable;

    /// <summary>For a peer that something else than <c>start</c> runs: problems, unless the environment asks for more.</summary>
    public static LogSettings FromEnvironment() =>
        new(Environment.GetEnvironmentVariable(Variable) is { Length: > 0 } level ? LevelOf((level, Variable)) : LogLevel.Warning);

    /// <summary>Reads a level's name.</summary>
    /// <exception cref="CommandException">There is no such level.</exception>
    public static LogLevel LevelOf((string Text, string Source) given) =>
        Enum.TryParse<LogLevel>(given.Text, ignoreCase: true, out var level) && Enum.IsDefined(level)
            ? level
            : throw CommandException.Usage($"{given.Source}: '{given.Text}' is none of {string.Join(", ", Enum.GetNames<LogLevel>())}.");

    /// <summary>Makes it the only log of a host.</summary>
    public void AddTo(ILoggingBuilder logging)
    {
        logging.ClearProviders();
        logging.SetMinimumLevel(Level);

        // It tells each request's address, and that of a WebSocket has the API's token; what is exported as telemetry passes here, too.
        // While it may log anything at all, it makes an activity and a scope for each request.
        logging.AddFilter("Microsoft.AspNetCore.Hosting.Diagnostics", LogLevel.None);
        if (Level == LogLevel.None)
        {
            return;
        }

        logging.AddConsole(console =>
        {
            console.FormatterName = LogLines.FormatterName;
            console.LogToStandardErrorThreshold = LogLevel.Trace;

            // Whoever started the peer may not read what it says: the peer does not wait for that.
            console.QueueFullMode = ConsoleLoggerQueueFullMode.DropWrite;
        });
        logging.Services.AddSingleton<ConsoleFormatter>(new LogLines(IsJson, TimeProvider.System));
        if (Level > LogLevel.Trace)
        {
            // Libraries tell each request and each change of state; what goes wrong is told, too.
            logging.AddFilter("Microsoft", LogLevel.Warning);
            logging.AddFilter("System", LogLevel.Warning);
            logging.AddFilter("Akka", LogLevel.Warning);

            // On a busy machine its parts wait for each other for a second, and say so; whether they work is asked by /healthz.
            logging.AddFilter("Akka.Cluster.Sharding", LogLevel.Error);
        }

        // It logs a failed start with its stack; the command line tells it in a sentence.
        logging.AddFilter("Microsoft.Extensions.Hosting.Internal.Host", LogLevel.None);

        // It logs every call that a client gives up, and every name that there is not, as errors with their stacks; defects are logged by the tools.
        logging.AddFilter("ModelContextProtocol", LogLevel.Critical);
    }
}
