using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace matrix</c> command.</summary>
internal static class MatrixCommand
{
    public static Command Create() =>
        new("matrix", "Rank tools and agents by past results. Also records your votes, and publishes this peer's agents.")
        {
            new ApiCommand<MatrixSearch>("search", "Find the tools, skills and agents that match a task.")
                .With(r => r.Types, r => r.Limit)
                .ShowsTable(
                    new Table<Hit>("Nothing matches the task.")
                        .Label("ID", hit => PeerNames.Replace(hit.Id))
                        .Label("FROM", hit => hit.Trust)
                        .Number("SCORE", hit => Quantities.Score(hit.Score))
                        .Text("DESCRIPTION", hit => hit.Description)
                        .Label("WHY", hit => hit.Why)
                ),
            new ApiCommand<MatrixFeedback>("feedback", "Vote on a search result.")
                .Argument(r => r.Id, help: "The ID from 'hyperspace matrix search'.")
                .Argument(r => r.Query, help: "The query that returned the result.")
                .Argument(r => r.Vote, help: "The vote: up or down.", parse: vote => ParseVote(vote))
                .With(r => r.Audience)
                .Shows(result => Print.Fields(result with { Redacted = null })),
            new ApiCommand<MatrixRegister>("register", "Offer one of this peer's agents.").With(r => r.Tags, r => r.Audience).Shows(Print.Fields),
            new ApiCommand<MatrixUnregister>("unregister", "Remove one of this peer's agents from the network.").Shows(Print.Fields),
        };

    private static int ParseVote(string vote) =>
        vote switch
        {
            "up" => 1,
            "down" => -1,
            _ => throw CommandException.Usage($"Invalid vote '{vote}'. Specify up or down."),
        };
}
