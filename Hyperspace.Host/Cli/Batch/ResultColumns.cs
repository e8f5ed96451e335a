using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>The columns that the results add to the input. The journal keeps their names, so that a file is read as it was written.</summary>
internal sealed class ResultColumns(BatchJournal journal)
{
    private const string Prefix = "result_";
    private const string AnswerField = "answer";
    private const string MemberPrefix = "answer.";
    private static readonly string[] Fields = ["review", "error", "cost", "task_id"];

    public string Review => Names["review"];

    public string Error => Names["error"];

    public string Cost => Names["cost"];

    public string TaskId => Names["task_id"];

    private Dictionary<string, string> Names => journal.Table.Columns;

    /// <summary>Names a setup's new columns. A name that the input or the results have gets a prefix.</summary>
    /// <exception cref="CommandException">The input has gained a column whose name the results use.</exception>
    public void Add(AnswerSetup setup, TableFile input, TableFile? results)
    {
        var names = results is null ? [] : new Dictionary<string, string>(Names);
        if (input.Columns.Intersect(names.Values).FirstOrDefault() is { } clash)
        {
            throw CommandException.Usage($"The input has a new column '{clash}', and the results already use that name. Rename the input's column.");
        }

        var taken = new HashSet<string>([.. input.Columns, .. results?.Columns ?? [], .. names.Values], StringComparer.OrdinalIgnoreCase);
        foreach (var field in Fields.Concat(journal.Setups.Values.Append(setup).SelectMany(ListFields)).Except(names.Keys).ToList())
        {
            var name = GetMember(field)?.Trim() ?? field;
            while (name.Length == 0 || !taken.Add(name))
            {
                name = Prefix + name;
            }

            names[field] = name;
        }

        journal.Save(journal.Table with { Columns = names });
    }

    /// <summary>Returns the added columns of a file with some attempts.</summary>
    public List<string> List(IEnumerable<Attempt> attempts)
    {
        var setups = attempts.Select(attempt => attempt.Setup).Distinct().Select(id => journal.Setups[id]);
        return [.. setups.SelectMany(ListFields).Distinct().Concat(Fields).Select(field => Names[field])];
    }

    /// <summary>Returns the columns of an attempt's answer, each with its member, or with null if it holds the whole answer.</summary>
    public IEnumerable<(string Column, string? Member)> ListAnswer(Attempt attempt) =>
        ListFields(journal.Setups[attempt.Setup]).Select(field => (Names[field], GetMember(field)));

    /// <summary>Returns the part of an answer that a column holds.</summary>
    public static JsonNode? GetValue(JsonNode? answer, string? member) => member is null ? answer : (answer as JsonObject)?[member];

    /// <summary>Returns the cells of an attempt's answer.</summary>
    public JsonObject FormatAnswer(Attempt attempt)
    {
        var answer = attempt.GetShownAnswer();
        return new(ListAnswer(attempt).Select(part => KeyValuePair.Create(part.Column, GetValue(answer, part.Member)?.DeepClone())));
    }

    private static IEnumerable<string> ListFields(AnswerSetup setup) => setup.Members.Select(member => MemberPrefix + member).DefaultIfEmpty(AnswerField);

    private static string? GetMember(string field) => field.StartsWith(MemberPrefix, StringComparison.Ordinal) ? field[MemberPrefix.Length..] : null;
}
