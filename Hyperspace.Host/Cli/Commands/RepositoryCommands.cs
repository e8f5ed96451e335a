using System.CommandLine;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The subcommands of <c>hyperspace circle</c> for a circle's repositories.</summary>
internal static class RepositoryCommands
{
    public static Command CreateList() =>
        new ApiCommand<CircleRepositories>("repos", "List the repositories from which coding agents share with the circle.").ShowsTable(
            new Table<CircleRepository>("The circle lists no repositories. To add one, run 'hyperspace circle add-repo' in it.")
                .Label("PROJECT", repository => repository.Project)
                .Label("ADDRESS", repository => repository.Address ?? "not listed")
                .Label("CIRCLE", repository => repository.Circle)
                .Optional("ADDED BY", repository => repository.AddedBy)
        );

    public static Command CreateAdd() =>
        new ApiCommand<CircleAddRepository>("add-repo", "Let all members' coding agents share their work in this repository.")
            .With(r => r.Separate)
            .Shows(Describe);

    public static Command CreateRemove() =>
        new ApiCommand<CircleRemoveRepository>("remove-repo", "Stop sharing coding agents' work in a repository.").Runs(
            (cli, request) =>
                cli.ShowAsync(request, _ => $"Removed {request.Name}. Shared lessons stay shared, and folders that a member has bound stay bound.")
        );

    /// <summary>Offers to list the working directory's repository. Only a person's answer at a terminal lists it.</summary>
    public static async Task OfferAsync(ApiClient api, bool mayAsk, CancellationToken cancellationToken)
    {
        var listed = await api.CallAsync(new CircleRepositories(), cancellationToken);
        var repository = GitRepository.Find(Terminal.Folder);
        if (repository is not null && listed.Any(row => row.Address == repository.Address))
        {
            Print.Lines($"The circle lists {repository.Name}, so your agents share their work in it.");
            return;
        }

        var circle = (await api.CallAsync(new CircleGetDefault(), cancellationToken)).Audience;
        var isInteractive = mayAsk && ApiClient.User == CallerKind.Person && !Terminal.IsInputRedirected;
        var canAnswer = isInteractive && circle != PeerDirectoryExtensions.PrivateName;
        if (canAnswer && repository?.Name is { } name && await Confirmation.AskAsync($"Share your agents' work in {name} with '{circle}'?", cancellationToken))
        {
            Print.Lines(Describe(await api.CallAsync(new CircleAddRepository(repository.Root), cancellationToken)));
            return;
        }

        Print.Lines("Your agents share only their work in the circle's repositories. To add one, run 'hyperspace circle add-repo' in it.");
    }

    private static string Describe(CircleRepository added)
    {
        var name = GitRepository.Find(Terminal.Folder)?.Name;
        var text = $"Added {name} to the circle '{added.Circle}'. Members' coding agents now share their work in it.";
        if (name == added.Project)
        {
            return text;
        }

        return $"{text} It is linked to {added.Project}. If it is another project, run 'hyperspace circle add-repo --separate'.";
    }
}
