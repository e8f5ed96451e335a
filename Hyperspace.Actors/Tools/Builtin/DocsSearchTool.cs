using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>The built-in <c>docs-search</c> tool. Runs a full-text search over a folder of documents and ranks the results by bm25.</summary>
internal sealed class DocsSearchTool(DocumentIndexCache folders) : IBuiltinTool
{
    public string Name => "docs-search";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "query":{"type":"string","minLength":1,"maxLength":1000,"description":"Words to search for, as plain text.
             Search operators are not supported."},
            "mode":{"enum":["all","any"],"default":"all","description":"Use all to require every word in a passage,
             or any to require at least one. Default: all."},
            "limit":{"type":"integer","minimum":1,"maximum":50,"default":5,"description":"Maximum number of passages to return,
             from 1 to 50. Default: 5."}
            },"required":["query"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder"];

    public LocalTool Local { get; } =
        new(
            "docs-search",
            "Searches the documents (Markdown and text) in the folder that this machine shares with the tool. "
                + "Finds passages that contain the query's words and returns each passage with its file and line.",
            ["docs-search", "documents", "full-text"],
            ReadsFiles: true
        );

    public Refusal? Validate(JsonElement configuration) => DocumentIndexCache.Validate(configuration);

    public void OnOffered(JsonElement configuration) => folders.StartIndexing(configuration);

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        var query = parameters.GetStringOrNull("query") ?? "";
        var words = DocumentText.Tokenize(query, query.Length, splitsAtMarks: true);
        if (words.Count == 0)
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "The query contains no words. Include at least one letter or digit.");
        }

        IReadOnlyList<FoundPassage> found;
        IReadOnlyList<string> skipped;
        try
        {
            var index = folders.GetIndex(configuration);
            found = await index
                .SearchAsync(words, parameters.GetStringOrNull("mode") != "any", parameters.GetClampedInt32("limit", 5, 50), cancellationToken)
                .ConfigureAwait(false);
            (skipped, var hasText) = await index.DescribeOmissionsAsync(DocumentLimits.MaxNamedOmissions, cancellationToken).ConfigureAwait(false);
            if (skipped.Count > 0 && !hasText)
            {
                return ToolRunResult.Failure(ErrorCodes.ToolFailed, $"The folder has no document to search.\n{string.Join('\n', skipped)}");
            }
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, "Could not read the folder: " + FailureReasons.Describe(e));
        }

        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"{found.Count} passages for: {string.Join(' ', words)}\n");
        foreach (var (file, passage, score) in found)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"\n## {passage.Title}{(passage.Heading.Length > 0 && passage.Heading != passage.Title ? " / " + passage.Heading : "")} "
                    + $"({file}:{passage.Line}, score {score:0.00})\n{passage.Text}\n"
            );
        }

        text.Append(skipped.Count > 0 ? $"\n{string.Join('\n', skipped)}\n" : "");
        var structured = JsonSerializer.Serialize(
            new
            {
                query,
                words,
                score = found.Count > 0 ? 1 : 0,
                skipped,
                passages = found.Select(f => new
                {
                    title = f.Passage.Title,
                    heading = f.Passage.Heading,
                    file = f.File,
                    line = f.Passage.Line,
                    excerpt = f.Passage.Text,
                    score = Math.Round(f.Score, 4),
                }),
            }
        );
        return ToolRunResult.Success(text.ToString(), structured);
    }
}
