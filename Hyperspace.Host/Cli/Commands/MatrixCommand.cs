using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace matrix search|feedback|register|unregister</c> commands.</summary>
internal static class MatrixCommand
{
    public static Command Create() =>
        new("matrix", "Rank tools and agents by past results. Also records your votes, and publishes this peer's agents.")
        {
            Search(),
            Feedback(),
            Register(),
            Unregister(),
        };

    private static Command Search()
    {
        var query = new Argument<string>("QUERY") { Description = "A description of the task." };
        var type = new Option<string[]>("--type")
        {
            Description = "Only show results of this type: tool, skill or agent. Can be repeated.",
            DefaultValueFactory = _ => [],
        };
        var limit = new Option<int>("--limit") { Description = "The maximum number of results.", DefaultValueFactory = _ => 10 };
        var command = new Command("search", "Find the tools, skills and agents that match a task.") { query, type, limit };
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "matrix.search",
                    new JsonObject
                    {
                        ["query"] = parsed.GetValue(query),
                        ["types"] = new JsonArray([.. parsed.GetValue(type)!.Select(t => (JsonNode?)t)]),
                        ["limit"] = parsed.GetValue(limit),
                        ["folder"] = Environment.CurrentDirectory,
                    },
                    ct
                ),
            result => Print.Table(result, ["id", "type", "trust", "score", "why"])
        );
    }

    private static Command Feedback()
    {
        var id = new Argument<string>("ID") { Description = "The ID of the tool, skill or agent, as shown by 'hyperspace matrix search'." };
        var query = new Argument<string>("QUERY") { Description = "The query that returned the result." };
        var vote = new Argument<string>("VOTE") { Description = "The vote: up or down." };
        vote.AcceptOnlyFromAmong("up", "down");
        var audience = new Option<string?>("--audience")
        {
            Description = "Share the query with this audience: private, public or a circle's name (default: see 'circle use').",
        };
        var command = new Command("feedback", "Vote on a search result.") { id, query, vote, audience };
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "matrix.feedback",
                    new JsonObject
                    {
                        ["id"] = parsed.GetValue(id),
                        ["query"] = parsed.GetValue(query),
                        ["vote"] = parsed.GetValue(vote) == "up" ? 1 : -1,
                        ["audience"] = parsed.GetValue(audience),
                        ["folder"] = Environment.CurrentDirectory,
                    },
                    ct
                ),
            Print.Fields
        );
    }

    private static Command Register()
    {
        var (type, name) = (CreateTypeArgument(), CreateNameArgument());
        var description = new Argument<string>("DESCRIPTION") { Description = "A description of the agent, written for the agents that search for it." };
        var tag = new Option<string[]>("--tag") { Description = "A lowercase search tag. Can be repeated.", DefaultValueFactory = _ => [] };
        var audience = OfferOptions.CreateAudience();
        var command = new Command("register", "Offer one of this peer's agents.") { type, name, description, tag, audience };
        return command.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync(
                    "matrix.register",
                    new JsonObject
                    {
                        ["type"] = parsed.GetValue(type),
                        ["name"] = parsed.GetValue(name),
                        ["description"] = parsed.GetValue(description),
                        ["tags"] = new JsonArray([.. parsed.GetValue(tag)!.Select(t => (JsonNode?)t)]),
                        ["audience"] = parsed.GetValue(audience),
                    },
                    ct
                ),
            Print.Fields
        );
    }

    private static Command Unregister()
    {
        var (type, name) = (CreateTypeArgument(), CreateNameArgument());
        return new Command("unregister", "Remove one of this peer's agents from the network.") { type, name }.WithApiCall(
            (parsed, client, ct) =>
                client.CallAsync("matrix.unregister", new JsonObject { ["type"] = parsed.GetValue(type), ["name"] = parsed.GetValue(name) }, ct),
            Print.Fields
        );
    }

    private static Argument<string> CreateTypeArgument()
    {
        var type = new Argument<string>("TYPE") { Description = "The capability type: agent. For a skill, use 'skills add'." };
        type.AcceptOnlyFromAmong("agent");
        return type;
    }

    private static Argument<string> CreateNameArgument() =>
        new("NAME") { Description = "The name of the agent: 1 to 128 letters, digits, underscores, dots and hyphens." };
}
