using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Mcp.Sandbox;

/// <summary>A registration with the audience that its sandbox allows, and the warning for its owner, or null.</summary>
internal sealed record AdmittedServer(ToolCommands.RegisterMcpServer Command, string? Warning);

/// <summary>The rules for registering a stdio server that would run without a sandbox, where it can read the peer's keys.</summary>
internal static class SandboxPolicy
{
    private const string Exposure = "can read all of your files, including this peer's keys";

    /// <summary>Refuses grants and sharing without the owner's consent, and keeps a server private unless the registration names an audience.</summary>
    /// <param name="command">The registration of a stdio server.</param>
    /// <param name="replaced">The sandbox settings of the server's current registration, or null.</param>
    /// <param name="unavailableReason">The reason why this machine has no sandbox, or null if it has one.</param>
    public static Reply<AdmittedServer> Admit(ToolCommands.RegisterMcpServer command, SandboxSettings? replaced, string? unavailableReason)
    {
        var (settings, audience) = (command.Sandbox, command.Audience);
        if (!settings.IsDisabled && unavailableReason is null)
        {
            return new AdmittedServer(command, Warning: null);
        }

        if (!settings.IsDisabled && FindNeed(command) is { } need)
        {
            var message = $"Nothing was registered, because {need} needs a sandbox. {unavailableReason} To accept a server that {Exposure}, pass noSandbox.";
            return new Refusal(ErrorCodes.InvalidParams, message);
        }

        // A replacement keeps an audience for which its owner has already accepted the risk.
        var keepsAudience = audience.Requested is not null || (settings.IsDisabled && replaced is { IsDisabled: true });
        string?[] warnings =
        [
            settings.IsDisabled ? null : $"No sandbox is available, so the server {Exposure}. {unavailableReason}",
            settings.HasGrants ? $"Without a sandbox, the grants limit nothing: the server {Exposure}." : null,
            keepsAudience
                ? null
                : "The server stays private, because it has no sandbox. To share it anyway, name an audience and pass noSandbox (--no-sandbox).",
        ];
        var admitted = keepsAudience ? command : command with { Audience = new(Audience.PrivateTo(audience.Default?.Owner ?? "")) };
        return new AdmittedServer(admitted, string.Join(' ', warnings.OfType<string>()) is [_, ..] warning ? warning : null);
    }

    private static string? FindNeed(ToolCommands.RegisterMcpServer command) =>
        command switch
        {
            { Sandbox.HasGrants: true } => "a limit to some folders or hosts",
            { Audience.Requested.IsPrivate: false } => "a shared server",
            _ => null,
        };
}
