using System.Collections.Frozen;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Common;

namespace Hyperspace.Host.Endpoints.Hooks;

/// <summary>A coding agent's tool call, reduced to the parts that are needed to detect a retry.</summary>
/// <param name="Name">The program of a shell command, or else the tool's name.</param>
/// <param name="Arguments">The arguments of a shell command, separated by single spaces. Empty for other tools.</param>
internal sealed partial record ToolAttempt(string Name, string Arguments)
{
    private const int MaxBytes = 256;
    private const int MaxParsedBytes = 4096;

    // Agents use these tools and programs to look around and edit, and a miss teaches nothing.
    private static readonly FrozenSet<string> RoutineNames = (
        "[ test ls cat head tail sed grep rg find diff which stat read write edit multiedit notebookedit glob replace apply_patch todowrite "
        + "read_file read_many_files write_file list_directory grep_search"
    )
        .Split(' ')
        .ToFrozenSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>Whether failures of this call are part of normal work, such as a search without a match.</summary>
    public bool IsRoutine => RoutineNames.Contains(Name);

    /// <summary>Describes a call of a tool other than the shell.</summary>
    public static ToolAttempt FromTool(string name) => new(Truncation.ToBytes(name, MaxBytes), "");

    /// <summary>Describes a shell command. Leading directory changes, variable assignments and the program's directory are ignored.</summary>
    public static ToolAttempt FromCommand(string command)
    {
        var words = Preamble().Replace(Truncation.ToBytes(command, MaxParsedBytes), "").Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);
        return new(Truncation.ToBytes(Path.GetFileName(words.FirstOrDefault("")), MaxBytes), Truncation.ToBytes(string.Join(' ', words.Skip(1)), MaxBytes));
    }

    /// <summary>
    /// Returns whether this call retries an earlier call. It must use the same program or a variant, such as <c>python3</c> for <c>python</c>, and repeat
    /// more than half of the earlier call's words.
    /// </summary>
    public bool Retries(ToolAttempt earlier)
    {
        var (shorter, longer) = Name.Length < earlier.Name.Length ? (Name, earlier.Name) : (earlier.Name, Name);
        var words = earlier.GetWords();
        return longer.Length - shorter.Length < shorter.Length
            && longer.Contains(shorter, StringComparison.Ordinal)
            && 2 * (1 + words.Intersect(GetWords()).Count()) > 1 + words.Count;
    }

    /// <inheritdoc/>
    public override string ToString() => $"{Name} {Arguments}".TrimEnd();

    // Redirections and filters such as "2>&1 | tail" are common to unrelated commands.
    private List<string> GetWords() =>
        [
            .. Arguments
                .Split(' ', StringSplitOptions.RemoveEmptyEntries)
                .TakeWhile(word => word != "|" && !word.Contains('>', StringComparison.Ordinal))
                .Distinct(),
        ];

    [GeneratedRegex("""^\s*(?>cd\s[^&;\n]*(?:&&|;|\n)\s*|\w+=(?:"[^"]*"|'[^']*'|\S*)\s+|sudo\s+)*""")]
    private static partial Regex Preamble();
}
