using Hyperspace.Actors.Network.Circles.Membership;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Commands;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>The step of <c>setup</c> that enters a circle and follows its skills. Each method returns the circle if it is the peer's only one.</summary>
/// <param name="api">The client of the running peer.</param>
/// <param name="skillFolders">The folders in which to install skills, or none.</param>
/// <param name="cancellationToken">Cancels the step.</param>
internal sealed class CircleSetup(ApiClient api, IReadOnlyList<string> skillFolders, CancellationToken cancellationToken)
{
    private const string FirstCircle = Contracts.Circles.CircleCommands.FirstCircleName;

    /// <summary>Creates a circle, unless the peer has one.</summary>
    public async Task<Circle?> CreateAsync(string? name)
    {
        if (await api.CallAsync(new CircleList(), cancellationToken) is [])
        {
            Print.Lines(CircleCommand.DescribeCreated(await api.CallAsync(new CircleCreate(name ?? FirstCircle), cancellationToken)));
        }

        return await FollowSkillsAsync();
    }

    /// <summary>Joins a ticket's circle. If no member is online, setup continues and the peer joins later.</summary>
    public async Task<Circle?> JoinAsync(string ticket, bool isFromEnvironment)
    {
        var before = await api.CallAsync(new CircleList(), cancellationToken);
        try
        {
            Print.Lines(CircleCommand.DescribeJoined(await CircleCommand.JoinAsync(api, new(ticket, ReplaceUnused: true), cancellationToken)));
        }
        catch (CommandException e) when (e.Code == Contracts.ErrorCodes.PeerUnreachable)
        {
            Print.Notices($"Warning: continuing without the circle's lessons. {Print.EscapeLine(e.Message)}");
            if (before is [] or [{ Name: FirstCircle, Members: 1 }])
            {
                await FollowPendingAsync(ticket);
            }

            return null;
        }
        catch (CommandException e) when (isFromEnvironment && before.Any(circle => circle.Role != "removed"))
        {
            // A rebuilt container may have an old ticket in its environment.
            Print.Notices($"Warning: the ticket in the environment was not used. {Print.EscapeLine(e.Message)}");
        }

        return await FollowSkillsAsync();
    }

    private async Task FollowPendingAsync(string ticket)
    {
        if (skillFolders.Count > 0 && Tickets.Parse(ticket) is { CircleSuffix.Length: Tickets.CircleIdBytes } parsed)
        {
            await api.CallAsync(new SkillsFollow(Tickets.GetCircleId(parsed), Into: skillFolders), cancellationToken);
        }
    }

    private async Task<Circle?> FollowSkillsAsync()
    {
        var circle = await api.CallAsync(new CircleList(), cancellationToken) is [{ IsDefault: true } only] ? only : null;
        if (skillFolders.Count == 0)
        {
            return circle;
        }

        if (circle is null)
        {
            Print.Lines("Setup installed no skills, because your projects may use different circles. See 'hyperspace skills follow --help'.");
        }
        else if (!(await api.CallAsync(new SkillsList(), cancellationToken)).Following.Contains(circle.Name))
        {
            await api.CallAsync(new SkillsFollow(circle.Name), cancellationToken);
        }

        return circle;
    }
}
