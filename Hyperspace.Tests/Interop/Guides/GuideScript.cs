using System.Text;
using System.Text.RegularExpressions;

namespace Hyperspace.Tests.Interop.Guides;

/// <summary>Converts the code blocks of a Markdown page to one Bash script. docs/reference/testing.md lists the conventions.</summary>
internal static partial class GuideScript
{
    /// <summary>Returns the script of a page. Fails the test if a block is neither run nor marked with a reason.</summary>
    public static string From(string page)
    {
        var script = new StringBuilder();
        var unusedFiles = new List<string>();
        foreach (Match step in Step().Matches(page))
        {
            var code = step.Groups["code"].Value;
            var language = step.Groups["language"].Value;
            if (step.Groups["reason"].Success || language is "mermaid" or "text")
            {
                continue;
            }

            if (language is "sh" or "test")
            {
                unusedFiles.RemoveAll(file => code.Contains(file.Split('/')[0], StringComparison.Ordinal));
                script.AppendJoin('\n', code.Split('\n').Select(ConvertCommand)).Append('\n');
                continue;
            }

            var name = FileName().Match(code);
            Assert.True(name.Success, $"Name the file in the first line of this block, or mark it with <!-- not run: REASON -->:\n{code}");
            unusedFiles.Add(name.Value);
            script.Append($"cat >{name.Value} <<'END_OF_SAMPLE'\n{code}\nEND_OF_SAMPLE\n");
        }

        Assert.True(unusedFiles.Count == 0, $"No command runs {string.Join(", ", unusedFiles)}.");
        return script.ToString();
    }

    private static string ConvertCommand(string line)
    {
        if (Machine().Match(line) is { Success: true } machine)
        {
            return $"use_machine {machine.Value}";
        }

        // Bash's errexit ignores a failure on the left of &&.
        var command = Ticket().Replace(line.Replace(" && ", "; ", StringComparison.Ordinal), "$$(last_ticket)");
        return command.Split("# prints: ") is [var program, var text] ? $"prints '{text}' {program}" : command;
    }

    [GeneratedRegex(@"(<!-- not run: (?<reason>.+) -->\n)?```(?<language>\w*)\n(?<code>(?s:.*?))\n *```|<!-- (?<language>test): (?<code>.+) -->")]
    private static partial Regex Step();

    [GeneratedRegex(@"(?<=^(//|#) )[\w/]+\.\w+")]
    private static partial Regex FileName();

    [GeneratedRegex(@"\bTICKET\b")]
    private static partial Regex Ticket();

    [GeneratedRegex("(?<=^# )(First|Second)(?= machine)")]
    private static partial Regex Machine();
}
