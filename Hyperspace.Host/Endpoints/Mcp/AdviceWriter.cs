using System.Text;
using Hyperspace.Actors.Learning.Delivery;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Money;
using Hyperspace.Host.Api.Methods;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>
/// Builds an MCP tool's response from network tools and lessons. Each lesson is written once. A tool's price is approved for later calls only if the
/// response shows that price.
/// </summary>
/// <param name="caller">The calling agent.</param>
/// <param name="run">The run, which tracks the tools and lessons that the agent has seen.</param>
/// <param name="maxPrice">The maximum price, in USDC, of a tool that is suggested because a lesson declares it. Null for no limit.</param>
internal sealed class AdviceWriter(AgentCaller caller, AgentRun run, decimal? maxPrice = null)
{
    private const int MaxAddedTools = 6;
    private const int MaxDescriptionLength = 600;
    private const int MaxSchemaLength = 6000;

    private readonly StringBuilder _text = new();
    private readonly List<ToolLesson> _lessons = [];
    private readonly HashSet<string> _writtenIds = new(StringComparer.Ordinal);
    private bool _isIncomplete;

    /// <summary>The lessons that were loaded for this answer.</summary>
    public IReadOnlyList<ToolLesson> Lessons => _lessons;

    /// <summary>
    /// Loads the lessons about the given tools, and returns the IDs of additional tools that those lessons declare. The lessons about the
    /// additional tools are also loaded. Strangers' tools and tools above the maximum price are not returned.
    /// </summary>
    /// <param name="toolIds">The tools that the answer is about.</param>
    /// <param name="matches">The lessons that match the agent's query.</param>
    /// <param name="cancellationToken">A token that is canceled when the client cancels the call.</param>
    public async Task<IReadOnlyList<string>> LoadAsync(IReadOnlyList<string> toolIds, IEnumerable<ToolLesson> matches, CancellationToken cancellationToken)
    {
        Add(matches);
        Add(await caller.Lessons.FindAsync(toolIds, cancellationToken));
        var declared = _lessons.Where(lesson => !lesson.IsDisputed).SelectMany(lesson => lesson.Tools);
        var added = declared.Except(toolIds).Where(MaySuggest).Take(MaxAddedTools).ToList();
        Add(await caller.Lessons.FindAsync(added, cancellationToken));
        return added;

        void Add(IEnumerable<ToolLesson> lessons) =>
            _lessons.AddRange([.. lessons.ExceptBy(_lessons.Select(known => known.Item.Id), lesson => lesson.Item.Id)]);
    }

    /// <summary>Returns whether a tool is known, trusted and within the maximum price.</summary>
    public bool MaySuggest(string toolId) => !caller.Directory.IsStrangerTool(toolId) && IsAffordable(toolId);

    /// <summary>
    /// Returns a tool and approves its current price for later calls, or returns null if the tool is unknown. The caller must show the price to the agent.
    /// </summary>
    public Tool? Quote(string toolId)
    {
        if (caller.Tools.Find(toolId, caller.Scope) is not { } found)
        {
            return null;
        }

        caller.Tools.Quote(found);
        var tool = ApiResults.From(found, caller.Directory);
        run.AddDiscoveredTool(tool);
        return tool;
    }

    /// <summary>Writes text, unless the answer would exceed the size limit of clients. Returns whether the text was written.</summary>
    public bool Write(string text)
    {
        if (_text.Length > 0 && McpResultSplitter.IsTooLong($"{_text}{text}"))
        {
            _isIncomplete = true;
            return false;
        }

        _text.Append(text).Append('\n');
        return true;
    }

    /// <summary>Writes a lesson, a note or the first line of a run.</summary>
    public void WriteItem(RecalledItem item) => Write(LessonText.Format(item), [item]);

    /// <summary>Writes a heading, followed by the lessons that have not been written yet. Writes nothing if there are no such lessons.</summary>
    public void WriteLessons(string heading, IEnumerable<ToolLesson> lessons)
    {
        var items = lessons.Select(lesson => lesson.Item).Where(item => !_writtenIds.Contains(item.Id)).ToList();
        if (items.Count > 0)
        {
            Write($"{heading}\n{LessonText.FormatList(items)}", items);
        }
    }

    /// <summary>Writes a tool with the details that a model needs to call it, followed by the lessons about it.</summary>
    public void WriteTool(Tool tool)
    {
        var parts = ToolDescription.Parse(tool.Description);
        string description;
        string schema;
        if (caller.Directory.IsStrangerTool(tool.Id))
        {
            description = StrangerTools.FormatDescription(parts.Text) + StrangerTools.FormatLessons(parts, isStranger: true);
            schema = $"arguments (untrusted): {ReadableJson.Format(StrangerTools.ShortenSchema(tool.InputSchema))}";
        }
        else
        {
            description = LessonText.Indent(Truncation.ToLength(parts.Text, MaxDescriptionLength)) + StrangerTools.FormatLessons(parts, isStranger: false);
            schema = $"arguments: {Truncation.ToLength(tool.InputSchema is null ? "{}" : ReadableJson.Format(tool.InputSchema), MaxSchemaLength)}";
        }

        var source = tool.Trust == "circle" && tool.ProviderName is { Length: > 0 } name ? $"circle member {name}" : tool.Trust;
        var about = _lessons.FindAll(lesson => lesson.Tools.Contains(tool.Id));
        var items = about.Select(lesson => lesson.Item).Where(item => !_writtenIds.Contains(item.Id)).ToList();
        var above = about.FindAll(lesson => _writtenIds.Contains(lesson.Item.Id) && lesson.WarnsAbout(tool.Id));
        List<string> lines = [$"{tool.Name} ({PinnedTool.FormatPrice(tool)}) [{source}]", $"tool: {tool.Id}", description, schema];
        if (NetworkToolAnnotations.Format(tool, caller.Directory.IsStrangerTool(tool.Id)) is { } hints)
        {
            lines.Add(hints);
        }

        lines.AddRange(items.Select(LessonText.Format));
        if (above.Count > 0)
        {
            lines.Add($"Warning: read {LessonText.FormatIds(above)} above before you call this tool.");
        }

        if (!Write(string.Join("\n  ", lines), items))
        {
            // The price is already approved. The size limit leaves a margin for these short lines.
            AppendPrice(tool);
        }
    }

    /// <summary>Returns the finished response.</summary>
    public string Complete()
    {
        var notice = _isIncomplete ? "[Further matches were omitted, because the answer is too long. Use a more specific query.]" : "";
        return $"{_text}{notice}".TrimEnd();
    }

    private void AppendPrice(Tool tool) => _text.Append($"Price of {tool.Id} [{tool.Trust}]: {PinnedTool.FormatPrice(tool)}\n");

    private bool Write(string text, List<RecalledItem> items)
    {
        var isWritten = Write(text);
        if (isWritten)
        {
            _writtenIds.UnionWith(items.Select(item => item.Id));
            run.MarkShown(items.Select(item => item.Id));
            items.ForEach(item => caller.Lessons.Outcomes.RecordDelivery(item.Id, caller.Scope, TokenCounter.Count(LessonText.Format(item))));
        }

        return isWritten;
    }

    private bool IsAffordable(string toolId) =>
        caller.Tools.Find(toolId, caller.Scope)?.Definition.Price is { } price
        && (maxPrice is null || price.IsZero || (price.Currency == Currency.Usdc && price.ToDecimal() <= maxPrice));
}
