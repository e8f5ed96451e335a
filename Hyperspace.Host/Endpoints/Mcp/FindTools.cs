using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api.JsonRpc;
using ModelContextProtocol.Protocol;
using Tool = ModelContextProtocol.Protocol.Tool;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>The <c>find_tools</c> MCP tool, which returns the network tools that match a task, with their arguments and the lessons about them.</summary>
internal sealed class FindTools(AgentCaller caller) : AgentTool(Definition, caller)
{
    private const int MaxStrangersAfterTrusted = 2;

    public static readonly Tool Definition = Define(
        "find_tools",
        "Find tools and skills, with prices, schemas and lessons.",
        """
        {"type":"object","properties":{"task":{"type":"string"},
        "max_price":{"type":"number","description":"USDC per call"},
        "limit":{"type":"integer","maximum":20}},"required":["task"]}
        """,
        isReadOnly: true
    );

    /// <inheritdoc/>
    protected override async Task<CallToolResult> CallAsync(AgentRun run, JsonElement arguments, CancellationToken cancellationToken)
    {
        var args = ReadArguments<Arguments>(arguments);
        var discover = new ToolDiscover(args.Task, MaxPrice: args.MaxPrice, Limit: Math.Clamp(args.Limit, 1, 20), Explain: true);
        var (found, skills) = await SearchAsync(run, discover, cancellationToken);
        var byStranger = found.Tools.ToLookup(tool => Caller.Directory.IsStrangerTool(tool.Id));
        var hasTrustedTools = byStranger[false].Any();
        List<Client.Api.Tool> strangers = [.. hasTrustedTools ? byStranger[true].Take(MaxStrangersAfterTrusted) : byStranger[true]];
        List<string> listedIds = [.. byStranger[false].Concat(strangers).Select(tool => tool.Id)];

        var writer = new AdviceWriter(Caller, run, args.MaxPrice);
        var matches = await Caller.Lessons.SearchAsync(args.Task, RecallModes.Prompt, cancellationToken);
        var added = await writer.LoadAsync(listedIds, matches, cancellationToken);
        var trusted = byStranger[false].Concat(added.Select(writer.Quote).OfType<Client.Api.Tool>());

        // Strangers' tools keep their lead over trusted tools that do not fit, unless a lesson declares a tool.
        var leaders = strangers.Where((tool, i) => hasTrustedTools && !added.Any() && found.Tools[i] == tool);
        List<Client.Api.Tool> tools = [.. leaders.Concat(trusted).Union(strangers)];

        // Otherwise any stranger with a similar description could keep a team's agents from sharing lessons.
        var hasTrustedMatch = hasTrustedTools || skills is [{ Trust: not "stranger" }, ..];
        var omitted = 0;
        if (Caller.Scope.Audience.CircleId is not null && run.LastQuery != args.Task && hasTrustedMatch)
        {
            omitted += tools.RemoveAll(strangers.Except(leaders).Contains);
            omitted += skills.RemoveAll(skill => skill.Trust == "stranger");
        }

        await Caller.Outside.Watch()(tools.Concat<object>(skills));
        run.OnSearch(discover, tools);
        if (tools.Count + skills.Count == 0)
        {
            writer.Write($"No matching tools found. {found.Reason}");
        }

        skills.ForEach(skill => writer.Write(SkillReader.Format(skill)));
        tools.ForEach(writer.WriteTool);
        writer.WriteLessons("Other lessons for this task:", matches);
        if (omitted > 0)
        {
            writer.Write("Strangers' matches are not shown. If nothing above fits, repeat this search. Your lessons will then need the user's approval.");
        }

        return TextResult(writer.Complete());
    }

    private static async Task<(Discovery Found, List<Hit> Skills)> SearchAsync(AgentRun run, ToolDiscover search, CancellationToken cancellationToken)
    {
        RequestScope.BeginInternal();
        var found = await run.Api.CallAsync(search, cancellationToken);
        var skills = await SkillReader.FindAsync(run, search.Query!, cancellationToken);
        return (found.Record!, skills);
    }

    private sealed record Arguments(string Task, [property: JsonPropertyName("max_price")] decimal? MaxPrice = null, int Limit = 5);
}
