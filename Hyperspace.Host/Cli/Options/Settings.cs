using System.CommandLine;
using System.Runtime.CompilerServices;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>A resolved peer setting and the source of its value.</summary>
/// <param name="Name">The option name without the leading dashes, which is also the key in the configuration file.</param>
/// <param name="Value">The value in command-line syntax.</param>
/// <param name="Source">The source of the value: the option, the environment variable, the configuration file, or "default".</param>
internal sealed record Setting(string Name, string Value, string Source);

/// <summary>
/// Resolves a peer's settings. Precedence: command line, environment, configuration file, default. Records each resolved setting so that it can be printed.
/// </summary>
internal sealed class Settings
{
    /// <summary>The label that is shown as a setting's source when the setting has its default value.</summary>
    public const string DefaultSource = "default";

    private static readonly ConditionalWeakTable<ParseResult, Settings> Cache = [];
    private readonly ConfigurationFile _file;
    private readonly List<Setting> _used = [];

    private Settings(ConfigurationFile file) => _file = file;

    /// <summary>Returns the settings for a parsed command line.</summary>
    /// <exception cref="CommandException">The configuration file cannot be read or is invalid.</exception>
    public static Settings For(ParseResult parsed) =>
        Cache.GetValue(parsed, p => new Settings(ConfigurationFile.Read(p.GetValue(CommonOptions.Data)!.FullName)));

    /// <summary>The path of the configuration file, which might not exist.</summary>
    public string File => _file.Path;

    /// <summary>The settings that have been resolved so far.</summary>
    public IReadOnlyList<Setting> Used => _used;

    /// <summary>Returns an option's effective value. Also returns where the value came from, for use in error messages.</summary>
    /// <param name="parsed">The parsed command line.</param>
    /// <param name="option">The option to resolve.</param>
    /// <param name="variable">The name of the option's environment variable, without the <c>HYPERSPACE_</c> prefix.</param>
    /// <param name="defaultValue">The default value.</param>
    /// <exception cref="CommandException">The configuration file cannot be read or is invalid.</exception>
    public static (string Text, string Source) Resolve(ParseResult parsed, Option<string?> option, string variable, string defaultValue) =>
        For(parsed).Resolve(parsed.GetValue(option), option.Name, variable, defaultValue);

    /// <inheritdoc cref="Resolve(ParseResult, Option{string}, string, string)"/>
    public static (string Text, string Source) Resolve(ParseResult parsed, Option<string[]> option, string variable, string defaultValue) =>
        For(parsed).Resolve(parsed.GetValue(option) is { Length: > 0 } values ? string.Join(',', values) : null, option.Name, variable, defaultValue);

    /// <summary>Returns an option's effective value and its source. Use this overload if the default value has its own source, such as a file.</summary>
    /// <exception cref="CommandException">The configuration file cannot be read or is invalid.</exception>
    public static (string Text, string Source) Resolve(ParseResult parsed, Option<string?> option, string variable, (string Text, string Source) fallback) =>
        For(parsed).Resolve(parsed.GetValue(option), option.Name, variable, fallback.Text, fallback.Source);

    /// <summary>Returns whether a flag is set on the command line or in the configuration file.</summary>
    /// <exception cref="CommandException">The configuration file cannot be read or is invalid.</exception>
    public static bool IsSet(ParseResult parsed, Option<bool> option) => GetFlag(parsed, option, unsetText: "false") ?? false;

    /// <summary>Returns whether a flag is set. Use this overload if the flag also has an environment variable.</summary>
    /// <exception cref="CommandException">The variable or the configuration file is invalid.</exception>
    public static bool IsSet(ParseResult parsed, Option<bool> option, string variable)
    {
        variable = "HYPERSPACE_" + variable;
        if (parsed.GetResult(option) is { Implicit: false } || Environment.GetEnvironmentVariable(variable) is not { Length: > 0 } text)
        {
            return IsSet(parsed, option);
        }

        For(parsed)._used.Add(new Setting(GetSettingName(option), text, variable));
        return bool.TryParse(text, out var value) ? value : throw CommandException.Usage($"{variable}: invalid value '{text}'. Specify true or false.");
    }

    /// <summary>Returns a flag's value from the command line or the configuration file, or null if neither has the flag.</summary>
    /// <exception cref="CommandException">The configuration file cannot be read or is invalid.</exception>
    public static bool? GetFlag(ParseResult parsed, Option<bool> option, string unsetText = "")
    {
        var settings = For(parsed);
        var name = GetSettingName(option);
        (bool? Value, string Source) flag =
            parsed.GetResult(option) is { Implicit: false } ? (parsed.GetValue(option), option.Name)
            : settings._file.GetBoolean(name) is { } fileValue ? (fileValue, settings._file.Path)
            : (null, DefaultSource);
        settings._used.Add(new Setting(name, flag.Value is { } value ? (value ? "true" : "false") : unsetText, flag.Source));
        return flag.Value;
    }

    /// <summary>Returns an option's key in the configuration file.</summary>
    public static string GetSettingName(Option option) => option.Name.TrimStart('-');

    private (string Text, string Source) Resolve(string? text, string option, string variable, string defaultValue, string defaultSource = DefaultSource)
    {
        variable = "HYPERSPACE_" + variable;
        var name = option.TrimStart('-');
        var (value, source) =
            text is not null ? (text, option)
            : Environment.GetEnvironmentVariable(variable) is { Length: > 0 } set ? (set, variable)
            : _file.GetString(name) is { } fileValue ? (fileValue, $"{_file.Path}: {name}")
            : (defaultValue, defaultSource);
        _used.Add(new Setting(name, PasswordRedactor.Redact(value), source));
        return (value, source == DefaultSource ? option : source);
    }
}
