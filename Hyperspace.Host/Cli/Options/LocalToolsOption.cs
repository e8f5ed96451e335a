using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Options;

/// <summary>Which tools a peer has for its own agents, and what they may read.</summary>
internal sealed class LocalToolsOption
{
    /// <summary>It has all that come with it.</summary>
    public const string All = "all";

    /// <summary>It has none: its agents find what is registered, here and elsewhere.</summary>
    public const string None = "none";

    /// <summary><c>--local-tools</c>.</summary>
    public Option<string?> Which { get; } =
        new("--local-tools")
        {
            Description = "all or none: tools for this peer's own agents, which nobody else sees (environment: HYPERSPACE_LOCAL_TOOLS; default all).",
        };

    /// <summary><c>--tool-folder</c>.</summary>
    public Option<string[]> Folders { get; } =
        new("--tool-folder")
        {
            Description =
                "Folder whose files these tools may read; may be repeated (environment: HYPERSPACE_TOOL_FOLDER, separated by commas; "
                + "default: the working directory, unless it is the home directory or above it).",
        };

    /// <summary><c>--search-url</c>.</summary>
    public Option<string?> Search { get; } =
        new("--search-url")
        {
            Description =
                "Where web-research searches: the api.php of a MediaWiki, or the /search of a SearXNG (environment: HYPERSPACE_SEARCH_URL; default Wikipedia).",
        };

    /// <summary>What was chosen; null: no tools.</summary>
    /// <exception cref="CommandException">A value is none that can be.</exception>
    public LocalToolOptions? Read(ParseResult parsed)
    {
        var which = Settings.Given(parsed, Which, "LOCAL_TOOLS", All);
        var search = Settings.Given(parsed, Search, "SEARCH_URL", "");
        var url = Uri.TryCreate(search.Text, UriKind.Absolute, out var address) && address.Scheme is "http" or "https" ? address : null;
        if (search.Text.Length > 0 && url is null)
        {
            throw CommandException.Usage($"{search.Source}: '{search.Text}' is no address of a search, as https://searx.example/search.");
        }

        return which.Text switch
        {
            All => new LocalToolOptions { Folders = FoldersOf(Settings.Given(parsed, Folders, "TOOL_FOLDER", "")), Search = url },
            None => null,
            _ => throw CommandException.Usage($"{which.Source}: '{which.Text}' is neither {All} nor {None}."),
        };
    }

    /// <summary>The folder that a caller works in, for tools that read files; null where it holds all that a user has.</summary>
    public static string? WorkingFolder { get; } =
        HyperspaceClientOptions.WorkingFolder(Environment.CurrentDirectory, Environment.GetFolderPath(Environment.SpecialFolder.UserProfile));

    /// <summary>The working directory as a folder for tools; none where it holds all that a user has.</summary>
    internal static IReadOnlyList<string> DefaultFolders(string current, string home) =>
        HyperspaceClientOptions.WorkingFolder(current, home) is { } folder ? [folder] : [];

    private static IReadOnlyList<string> FoldersOf((string Text, string Source) given)
    {
        if (given.Text.Length == 0)
        {
            return DefaultFolders(Environment.CurrentDirectory, Environment.GetFolderPath(Environment.SpecialFolder.UserProfile));
        }

        var folders = given.Text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(Path.GetFullPath).ToList();
        return folders.Find(folder => !Directory.Exists(folder)) is { } missing
            ? throw CommandException.Usage($"{given.Source}: there is no folder '{missing}'.")
            : [.. folders.Select(Path.TrimEndingDirectorySeparator)];
    }
}
