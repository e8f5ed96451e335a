using System.CommandLine;
using System.Runtime.CompilerServices;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Where a value of a peer's settings came from.</summary>
/// <param name="Name">As the option without its dashes, and as the member of the configuration file.</param>
/// <param name="Value">The value, as one would write it.</param>
/// <param name="Source">The option, the environment variable, the file, or "default".</param>
internal sealed record Setting(string Name, string Value, string Source);

/// <summary>
/// The values of a peer's settings: what the command line says, else the environment, else the configuration file of the data directory, else the
/// default. Remembers what was asked for, so that it can be shown.
/// </summary>
internal sealed class Settings
{
    /// <summary>The source of a value that nobody gave.</summary>
    public const string Default = "default";

    private static readonly ConditionalWeakTable<ParseResult, Settings> All = [];
    private readonly ConfigurationFile _file;
    private readonly List<Setting> _used = [];

    private Settings(ConfigurationFile file) => _file = file;

    /// <summary>Those of a command line.</summary>
    /// <exception cref="CommandException">The configuration file cannot be used.</exception>
    public static Settings Of(ParseResult parsed) => All.GetValue(parsed, p => new Settings(ConfigurationFile.Read(p.GetValue(CommonOptions.Data)!.FullName)));

    /// <summary>The configuration file, which need not be there.</summary>
    public string File => _file.Path;

    /// <summary>What was asked for so far.</summary>
    public IReadOnlyList<Setting> Used => _used;

    /// <summary>The value of an option, and what to name when it is wrong.</summary>
    /// <param name="parsed">The command line.</param>
    /// <param name="option">The option.</param>
    /// <param name="variable">Its environment variable, without <c>HYPERSPACE_</c>.</param>
    /// <param name="fallback">The default.</param>
    /// <exception cref="CommandException">The configuration file cannot be used.</exception>
    public static (string Text, string Source) Given(ParseResult parsed, Option<string?> option, string variable, string fallback) =>
        Of(parsed).Given(parsed.GetValue(option), option.Name, variable, fallback);

    /// <inheritdoc cref="Given(ParseResult, Option{string}, string, string)"/>
    public static (string Text, string Source) Given(ParseResult parsed, Option<string[]> option, string variable, string fallback) =>
        Of(parsed).Given(parsed.GetValue(option) is { Length: > 0 } several ? string.Join(',', several) : null, option.Name, variable, fallback);

    /// <summary>Whether an option that takes no value is set, on the command line or in the file.</summary>
    /// <exception cref="CommandException">The configuration file cannot be used.</exception>
    public static bool IsSet(ParseResult parsed, Option<bool> option)
    {
        var settings = Of(parsed);
        var name = NameOf(option);
        var (isSet, source) =
            parsed.GetValue(option) ? (true, option.Name)
            : settings._file.Flag(name) is { } said ? (said, settings._file.Path)
            : (false, Default);
        settings._used.Add(new Setting(name, isSet ? "true" : "false", source));
        return isSet;
    }

    /// <summary>The name of an option in the configuration file.</summary>
    public static string NameOf(Option option) => option.Name.TrimStart('-');

    private (string Text, string Source) Given(string? text, string option, string variable, string fallback)
    {
        variable = "HYPERSPACE_" + variable;
        var name = option.TrimStart('-');
        var (value, source) =
            text is not null ? (text, option)
            : Environment.GetEnvironmentVariable(variable) is { Length: > 0 } set ? (set, variable)
            : _file.Text(name) is { } written ? (written, $"{_file.Path}: {name}")
            : (fallback, Default);
        _used.Add(new Setting(name, HiddenPasswords.In(value), source));
        return (value, source == Default ? option : source);
    }
}
