using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Lessons.Triggers;

/// <summary>Splits one shell command line into simple commands, in a single pass.</summary>
/// <param name="line">The command line.</param>
/// <param name="depth">The number of <c>sh -c</c> and <c>ssh</c> commands around the line.</param>
internal sealed partial class ShellParser(string line, int depth = 0)
{
    private const int MaxDepth = 3;

    private readonly List<ShellCommand> _commands = [];
    private readonly Queue<(int Command, string Delimiter)> _hereDocuments = [];
    private List<string> _words = [];
    private List<string> _outputs = [];
    private string _operator = "";
    private int _position;

    /// <summary>Returns the commands in order. Call this method once.</summary>
    public List<ShellCommand> Parse()
    {
        while (Token().Match(line, _position) is { Success: true } token)
        {
            _position = token.Index + token.Length;
            if (token.Groups["operator"].Success)
            {
                EndCommand(token.Value);
            }
            else if (token.Groups["word"] is { Success: true } word)
            {
                AddWord(Quoted().Replace(word.Value, "${text}"), token.Groups["redirection"].Value);
            }
        }

        EndCommand("");
        return _commands;
    }

    private void AddWord(string word, string redirection)
    {
        switch (redirection)
        {
            case "<<" or "<<-":
                _hereDocuments.Enqueue((_commands.Count, word.TrimStart('\\')));
                break;
            case ">" or ">>" when word != "/dev/null":
                _outputs.Add(word);
                break;
            case "" or "<<<" when _words.Count > 0 || word is not ("if" or "then" or "else" or "do" or "while" or "!" or "{" or "}"):
                _words.Add(word);
                break;
        }
    }

    private void EndCommand(string next)
    {
        _commands.AddRange(CreateCommands());
        if (next is not ("(" or ")") && (_words.Count > 0 || next != "\n"))
        {
            _operator = next;
        }

        _words = [];
        _outputs = [];
        while (next == "\n" && _hereDocuments.TryDequeue(out var document))
        {
            var input = ReadUntil(document.Delimiter);
            if (document.Command < _commands.Count)
            {
                _commands[document.Command] = _commands[document.Command] with { Input = input };
            }
        }
    }

    private List<ShellCommand> CreateCommands()
    {
        var start = _words.FindIndex(word => !Assignment().IsMatch(word));
        if (start < 0)
        {
            return [];
        }

        var command = new ShellCommand(_words[..start], _words[start..], _operator) { Outputs = _outputs };
        return command.Words switch
        {
            _ when depth == MaxDepth => [command],
            [var shell, "-c" or "-lc" or "-ec", var script] when IsShell(shell) => ParseScript(script, command),
            [.., var shell, "-c" or "-lc" or "-ec", var script] when IsShell(shell) => [command, .. ParseScript(script, command)],
            ["ssh", _, .., var script] when script.Contains(' ', StringComparison.Ordinal) => [command, .. ParseScript(script, command)],
            _ => [command],
        };

        static bool IsShell(string program) => program.EndsWith("sh", StringComparison.Ordinal);
    }

    private List<ShellCommand> ParseScript(string script, ShellCommand outer)
    {
        var commands = new ShellParser(script, depth + 1).Parse();
        return outer.Variables.Count == 0 ? commands : [new([], ["export", .. outer.Variables], _operator), .. commands];
    }

    private string ReadUntil(string delimiter)
    {
        var rest = line.AsSpan(_position);
        foreach (var range in rest.Split('\n'))
        {
            if (rest[range].Trim().SequenceEqual(delimiter))
            {
                _position += range.End.Value;
                return rest[..range.Start].ToString();
            }
        }

        _position = line.Length;
        return rest.ToString();
    }

    // An unclosed quotation extends to the end, so that no part of the line is scanned twice. A commit message is often a here-document in quotation marks.
    [GeneratedRegex(
        """
            \#.* | \\\n
            | (?:(?<redirection>[\d&]?(?:<<-|[<>]{1,3})&?)(?>\ *))?
              (?<word>(?>(?:"\$\(cat\ <<(?s:.*?)(?:\n[\ \t]*\)"|\z) | "(?>(?:\\[\s\S]|[^"\\])*)"? | '[^']*'? | \\. | [^\s;&|()<>\\])+))
            | (?<operator>&& | \|[|&]? | [;&\n()])
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Token();

    [GeneratedRegex("""'(?<text>[^']*)'?|"(?<text>(?>(?:\\[\s\S]|[^"\\])*))"?""")]
    private static partial Regex Quoted();

    [GeneratedRegex(@"^\w+=")]
    private static partial Regex Assignment();
}
