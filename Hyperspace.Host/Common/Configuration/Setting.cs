using Hyperspace.Actors.Runtime.Configuration;

namespace Hyperspace.Host.Common.Configuration;

/// <summary>A setting's value in command-line syntax.</summary>
/// <param name="Text">The value. The items of a list are separated by commas.</param>
/// <param name="Source">The option, variable or file that supplied the value.</param>
internal sealed record SettingValue(string Text, string Source)
{
    /// <summary>The items of a list.</summary>
    public string[] Items => Text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries);

    /// <summary>Creates a usage error that names the source. Redacts the recognized secrets wherever the message quotes the value.</summary>
    public CommandException Error(string message) =>
        CommandException.Usage($"{Source}: {(Text.Length == 0 ? message : message.Replace(Text, PasswordRedactor.Redact(Text), StringComparison.Ordinal))}");

    /// <summary>Creates a usage error that quotes the value. Do not use this method for secrets.</summary>
    public CommandException Invalid(string noun, string expected) => Error($"invalid {noun} '{Text}'. Specify {expected}.");
}

/// <summary>The syntax of a setting's values.</summary>
internal abstract record SettingType
{
    /// <summary>Orders the values of a privacy or spending limit, from 0 for the strictest possible value. Null if the values have no such order.</summary>
    public Func<SettingValue, decimal>? Rank { get; init; }

    /// <summary>Makes the paths in a value absolute, because the next start can have another working directory. Null if the values contain no paths.</summary>
    public Func<SettingValue, string>? ResolvePaths { get; init; }

    /// <summary>The values that the shell completes.</summary>
    public string[] Choices { get; init; } = [];

    /// <summary>Whether the option can be repeated.</summary>
    public bool IsList { get; init; }

    /// <summary>Whether the option needs no value.</summary>
    public bool IsFlag { get; init; }
}

/// <inheritdoc cref="SettingType"/>
/// <param name="Parse">Parses a value, or throws a <see cref="CommandException"/>.</param>
/// <param name="Format">The inverse of <paramref name="Parse"/>. Only the settings that a cluster shares need it.</param>
internal sealed record SettingType<T>(Func<SettingValue, T> Parse, Func<T, string>? Format = null) : SettingType
{
    /// <summary>Returns this type with a <see cref="SettingType.Rank"/>.</summary>
    public SettingType<T> RankedBy(Func<T, decimal> rank) => this with { Rank = value => rank(Parse(value)) };

    /// <summary>Returns this type for a setting that replaces a public or automatic default, so that any value is stricter than no value.</summary>
    public SettingType<T> StricterIfSet() => this with { Rank = value => value.Text.Length > 0 ? 1 : 2 };
}

/// <summary>The declaration of a setting, from which its option, environment variable, key in <c>config.json</c> and help are derived.</summary>
/// <param name="Name">The option's name without the leading dashes.</param>
/// <param name="Type">The syntax of the values.</param>
/// <param name="Default">The default in command-line syntax.</param>
/// <param name="Help">The description, without a final period. <paramref name="Default"/> is appended unless the description explains the default.</param>
/// <param name="Apply">Returns the options with a value applied, or throws a <see cref="CommandException"/> if the value is invalid.</param>
internal sealed record Setting(string Name, SettingType Type, string Default, string Help, Func<PeerOptions, SettingValue, PeerOptions> Apply)
{
    /// <summary>Reads the value that all processes of a cluster share. Null if each process has its own value.</summary>
    public Func<PeerOptions, string>? ReadShared { get; init; }

    /// <summary>Whether the setting describes the deployment, such as a port or a credential. Its variable always applies and is never saved.</summary>
    public bool IsDeployment { get; init; }

    /// <summary>Whether the setting has a command-line option. Otherwise, only <c>config</c> and the variable set it.</summary>
    public bool HasOption { get; init; } = true;

    /// <summary>The name of the command-line option.</summary>
    public string Option => $"--{Name}";

    /// <summary>The name of the environment variable.</summary>
    public string Variable => ToVariable(Name);

    /// <summary>The value that applies if the user selects none.</summary>
    public SettingValue DefaultValue => new(Default, "default");

    /// <summary>Returns the environment variable for a setting's name.</summary>
    public static string ToVariable(string name) => $"HYPERSPACE_{name.ToUpperInvariant().Replace('-', '_')}";

    /// <summary>Returns whether a value is known to disclose or spend less than another.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public bool IsStricter(SettingValue value, SettingValue other) => value.Text != SettingTypes.Auto && Type.Rank is { } rank && rank(value) < rank(other);

    /// <summary>Returns whether replacing <paramref name="current"/> with a value might disclose or spend more.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public bool MayLoosen(SettingValue value, SettingValue current) =>
        value.Text != current.Text && Type.Rank?.Invoke(value) != 0 && !IsStricter(value, current);

    /// <summary>Creates a value from the user's input.</summary>
    public SettingValue CreateValue(string text, string source) =>
        new(text.Length > 0 && Type.ResolvePaths is { } resolve ? resolve(new(text, source)) : text, source);
}
