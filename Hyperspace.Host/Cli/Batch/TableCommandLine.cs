using System.Text.Json.Nodes;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Records a table's command as its session's result, so that the dashboard can show how to continue the table.</summary>
internal static class TableCommandLine
{
    /// <summary>Returns the folder, the arguments without the budget, and the part of the table's budget that earlier sessions have spent.</summary>
    public static JsonObject Describe(IEnumerable<string> arguments, decimal earlierSpent)
    {
        var words = arguments.ToList();
        words.Remove("batch");
        words.RemoveAll(word => word is "--json" or "--redo");
        if (words.IndexOf("--budget") is >= 0 and var budget)
        {
            words.RemoveRange(budget, 2);
        }

        return new()
        {
            ["folder"] = Terminal.Folder,
            ["arguments"] = new JsonArray([.. words.Select(word => JsonValue.Create(word))]),
            ["earlierSpent"] = earlierSpent,
        };
    }
}
