using System.CommandLine;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Suggests commands for an unknown word: first by meaning, then by spelling.</summary>
internal static class CommandSuggestions
{
    private const int MaxSuggestions = 3;

    // Within a group, the earlier word is suggested.
    private static readonly string[][] Synonyms =
    [
        ["delete", "remove", "retract", "revoke", "unregister", "unset", "rm", "del", "forget"],
        ["list", "ls"],
        ["show", "get", "status", "info", "view", "inspect", "describe"],
        ["add", "create", "record", "register", "begin", "open", "new"],
        ["search", "discover", "find"],
        ["edit", "set", "update", "change"],
        ["invoke", "call"],
        ["setup", "init", "install"],
        ["start", "up"],
        ["stop", "cancel", "end", "close", "down", "kill"],
    ];

    /// <summary>Returns the error for a word that is not a subcommand of <paramref name="parent"/>.</summary>
    public static string Describe(Command parent, string word)
    {
        var suggestions = string.Join(" or ", Find(parent, word).Take(MaxSuggestions).Select(name => $"'{name}'"));
        return suggestions.Length == 0 ? $"Unknown command '{word}'." : $"Unknown command '{word}'. Did you mean {suggestions}?";
    }

    private static List<string> Find(Command parent, string word)
    {
        var children = parent.Subcommands.Where(command => !command.Hidden).ToList();
        var names = children.ConvertAll(command => command.Name);
        var synonyms = Array.Find(Synonyms, group => group.Contains(word)) ?? [];
        var nested = children.SelectMany(child => child.Subcommands).Where(command => command.Name == word).Select(command => command.GetPath());
        List<string> meant = [.. synonyms.Where(names.Contains).Take(1), .. nested];
        if (meant.Count > 0 || synonyms.Length > 0 || word == "help")
        {
            return meant;
        }

        return NameSuggestions.FindClosest(word, names) is { } closest ? [closest] : [];
    }
}
