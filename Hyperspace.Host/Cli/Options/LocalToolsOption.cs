using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>The <c>start</c> options that enable the built-in tools for agents on this machine. They also set the folders that those tools may read.</summary>
internal sealed class LocalToolsOption
{
    /// <summary>The option value that enables all built-in tools.</summary>
    public const string All = "all";

    /// <summary>The option value that disables the built-in tools. Local agents then find only the tools registered on this peer or other peers.</summary>
    public const string None = "none";

    /// <summary>The <c>--local-tools</c> option.</summary>
    public Option<string?> Selection { get; } =
        new("--local-tools")
        {
            Description =
                "The built-in tools to enable for this peer's own agents: all or none. Other peers cannot see these tools (default: all). "
                + "[env: HYPERSPACE_LOCAL_TOOLS]",
        };

    /// <summary>The <c>--tool-folder</c> option.</summary>
    public Option<string[]> Folders { get; } =
        new("--tool-folder")
        {
            Description =
                "A folder that the local tools may read. Can be repeated (default: the working directory, unless it is the home directory or "
                + "above). [env: HYPERSPACE_TOOL_FOLDER, comma-separated]",
        };

    /// <summary>The <c>--search-url</c> option.</summary>
    public Option<string?> Search { get; } =
        new("--search-url")
        {
            Description =
                "The search endpoint for the web-research tool: a MediaWiki api.php or SearXNG /search URL (default: Wikipedia). "
                + "[env: HYPERSPACE_SEARCH_URL]",
        };

    /// <summary>Reads the local tool options, or returns null if the local tools are disabled.</summary>
    /// <exception cref="CommandException">A value is invalid.</exception>
    public LocalToolOptions? Read(ParseResult parsed)
    {
        var selection = Settings.Resolve(parsed, Selection, "LOCAL_TOOLS", All);
        var search = Settings.Resolve(parsed, Search, "SEARCH_URL", "");
        var url = Uri.TryCreate(search.Text, UriKind.Absolute, out var address) && address.Scheme is "http" or "https" ? address : null;
        if (search.Text.Length > 0 && url is null)
        {
            throw CommandException.Usage(
                $"{search.Source}: invalid search URL '{search.Text}'. Specify an http or https URL, such as https://searx.example/search."
            );
        }

        return selection.Text switch
        {
            All => new LocalToolOptions { Folders = ParseFolders(Settings.Resolve(parsed, Folders, "TOOL_FOLDER", "")), Search = url },
            None => null,
            _ => throw CommandException.Usage($"{selection.Source}: invalid value '{selection.Text}'. Specify {All} or {None}."),
        };
    }

    /// <summary>
    /// The caller's working directory, for tools that read files. Null if the working directory is the home directory or one of its ancestors.
    /// </summary>
    public static string? WorkingFolder { get; } =
        HyperspaceClientOptions.WorkingFolder(Environment.CurrentDirectory, Environment.GetFolderPath(Environment.SpecialFolder.UserProfile));

    /// <summary>
    /// Returns the folders that tools may read by default. The list normally contains only the working directory. It is empty if the working directory is the
    /// home directory or one of its ancestors.
    /// </summary>
    internal static IReadOnlyList<string> GetDefaultFolders(string current, string home) =>
        HyperspaceClientOptions.WorkingFolder(current, home) is { } folder ? [folder] : [];

    private static IReadOnlyList<string> ParseFolders((string Text, string Source) setting)
    {
        if (setting.Text.Length == 0)
        {
            return GetDefaultFolders(Environment.CurrentDirectory, Environment.GetFolderPath(Environment.SpecialFolder.UserProfile));
        }

        var folders = setting.Text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(Path.GetFullPath).ToList();
        return folders.Find(folder => !Directory.Exists(folder)) is { } missing
            ? throw CommandException.Usage($"{setting.Source}: folder '{missing}' does not exist.")
            : [.. folders.Select(Path.TrimEndingDirectorySeparator)];
    }
}
