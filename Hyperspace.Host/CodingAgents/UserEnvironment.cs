using Hyperspace.Client;

namespace Hyperspace.Host.CodingAgents;

/// <summary>The home directory and the variables from which clients derive their folders.</summary>
internal sealed record UserEnvironment(string Home, Func<string, string?> GetVariable)
{
    /// <summary>The variable that replaces <c>~/.config</c>.</summary>
    public const string ConfigVariable = "XDG_CONFIG_HOME";

    /// <summary>Creates an environment without variables.</summary>
    public UserEnvironment(string home)
        : this(home, _ => null) { }

    /// <summary>The environment of this process.</summary>
    public static UserEnvironment Current => new(PeerLocation.HomeDirectory, Environment.GetEnvironmentVariable);

    /// <summary>Whether the user's clients run on Windows.</summary>
    public bool IsWindows { get; init; } = OperatingSystem.IsWindows();

    /// <summary>The XDG configuration folder.</summary>
    public string ConfigFolder => GetPath(ConfigVariable, ".config");

    /// <summary>The folder in which desktop applications store their settings.</summary>
    public string ApplicationFolder
    {
        get
        {
            if (OperatingSystem.IsMacOS())
            {
                return Path.Combine(Home, "Library", "Application Support");
            }

            return IsWindows ? GetPath("APPDATA", @"AppData\Roaming") : ConfigFolder;
        }
    }

    /// <summary>Returns the full path in a variable, or null if the variable is empty or not set.</summary>
    public string? FindPath(string variable) => GetVariable(variable) is { Length: > 0 } path ? Path.GetFullPath(path) : null;

    /// <summary>Returns the full path in a variable, or else a path in the home directory.</summary>
    public string GetPath(string variable, string inHome) => FindPath(variable) ?? Path.Combine(Home, inHome);
}
