using System.CommandLine;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Logging;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The options of <c>start</c> for its log.</summary>
internal sealed class LogOptions
{
    private const string Text = "text";
    private const string Json = "json";

    /// <summary><c>--log</c>.</summary>
    public Option<string?> Level { get; } =
        new("--log") { Description = "What is logged to stderr: Debug, Information, Warning or Error (environment: HYPERSPACE_LOG; default Information)." };

    /// <summary><c>--log-format</c>.</summary>
    public Option<string?> Format { get; } =
        new("--log-format") { Description = "text, for people, or json: an object a line (environment: HYPERSPACE_LOG_FORMAT; default text)." };

    /// <summary>What was chosen.</summary>
    /// <exception cref="CommandException">A value is none that can be.</exception>
    public LogSettings Read(ParseResult parsed)
    {
        var format = Settings.Given(parsed, Format, "LOG_FORMAT", Text);
        return new LogSettings(
            LogSettings.LevelOf(Settings.Given(parsed, Level, LogSettings.LevelVariable, nameof(LogLevel.Information))),
            format.Text switch
            {
                Text => false,
                Json => true,
                _ => throw CommandException.Usage($"{format.Source}: '{format.Text}' is neither {Text} nor {Json}."),
            }
        );
    }
}
