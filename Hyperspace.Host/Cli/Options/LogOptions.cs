using System.CommandLine;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The logging options of the <c>start</c> command.</summary>
internal sealed class LogOptions
{
    private const string Text = "text";
    private const string Json = "json";

    /// <summary>The <c>--log</c> option.</summary>
    public Option<string?> Level { get; } =
        new("--log") { Description = "The minimum level to log to stderr: Debug, Information, Warning or Error (default: Information). [env: HYPERSPACE_LOG]" };

    /// <summary>The <c>--log-format</c> option.</summary>
    public Option<string?> Format { get; } =
        new("--log-format") { Description = "The log format: text, or json for one object per line (default: text). [env: HYPERSPACE_LOG_FORMAT]" };

    /// <summary>Returns the log settings that the user selected.</summary>
    /// <exception cref="CommandException">The log level or format is invalid.</exception>
    public LogSettings Read(ParseResult parsed)
    {
        var format = Settings.Resolve(parsed, Format, "LOG_FORMAT", Text);
        return new LogSettings(
            LogSettings.ParseLevel(Settings.Resolve(parsed, Level, LogSettings.LevelVariable, nameof(LogLevel.Information))),
            format.Text switch
            {
                Text => false,
                Json => true,
                _ => throw CommandException.Usage($"{format.Source}: invalid log format '{format.Text}'. Use {Text} or {Json}."),
            }
        );
    }
}
