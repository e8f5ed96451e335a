using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Background;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Setup;

/// <summary>The <c>hyperspace uninstall</c> command, which undoes <c>setup</c>. A step that fails does not prevent the others.</summary>
internal static class UninstallCommand
{
    public static Command Create()
    {
        var yes = new Option<bool>("--yes", "-y") { Description = "Uninstall without asking for confirmation." };
        return new Command("uninstall", "Undo 'setup', and keep the peer's data.") { yes }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var given = parsed.GetValue(CommonOptions.Data)!.FullName;
                var isExplicit = parsed.GetResult(CommonOptions.Data) is { Implicit: false };
                var data = isExplicit ? given : UserService.DataDirectory ?? given;
                var code = 0;
                var steps = Plan(data, cancellationToken).ToList();
                steps.ForEach(step => Print.Lines($"  - {step.Description}"));
                if (steps.Count > 0 && !parsed.GetValue(yes))
                {
                    await Confirmation.ConfirmAsync("Continue?", "Nothing was changed.", "uninstall", cancellationToken);
                }

                foreach (var (description, run) in steps)
                {
                    try
                    {
                        await run();
                    }
                    catch (Exception e) when (e is CommandException or IOException or UnauthorizedAccessException)
                    {
                        code = CommonOptions.ReportFailure(parsed, new CommandException($"This step failed: {description} {e.Message}"), json: false);
                    }
                }

                var outcome = code == 0 ? "Uninstalled" : "Partly uninstalled";
                Print.Lines($"{outcome}. Restart your coding agents. Your keys, funds and lessons remain in {data}.");
                return code;
            }
        );
    }

    private static IEnumerable<(string Description, Func<Task> Run)> Plan(string data, CancellationToken cancellationToken)
    {
        foreach (var plan in ClientPlan.ForDetected(data).Where(plan => plan.IsConnected || plan.Problem is not null))
        {
            yield return ($"Remove Hyperspace from {plan.Client.Title}.", () => Task.Run(() => plan.Remove(data), cancellationToken));
        }

        if (DataDirectoryLock.IsHeld(data) || (UserService.IsSetUp(data) && Directory.Exists(data)))
        {
            yield return ("Delete the skills that the peer installed, except files that you edited.", () => RemoveSkillsAsync(data, cancellationToken));
            yield return ("Stop the peer.", () => BackgroundCommands.StopAsync(data, cancellationToken));
        }

        if (UserService.IsSetUp(data))
        {
            yield return ("No longer start the peer automatically, and delete its saved variables.", RemoveServiceAsync);
        }

        async Task RemoveServiceAsync()
        {
            await UserService.For(data).RemoveAsync(cancellationToken);
            File.Delete(UserService.SetupFile);
            if (Directory.Exists(data))
            {
                File.Delete(SavedVariables.GetPath(data));
            }
        }
    }

    private static async Task RemoveSkillsAsync(string data, CancellationToken cancellationToken)
    {
        await BackgroundPeer.EnsureRunningAsync(data, cancellationToken);
        ApiClient.UseProject("all");
        using var api = ApiClient.ForDataDirectory(data);
        var (skills, following) = await api.CallAsync(new SkillsList(All: true), cancellationToken);
        foreach (var circle in following)
        {
            await api.CallAsync(new SkillsFollow(circle, Stop: true), cancellationToken);
        }

        var installed = skills.Where(skill => skill is { Status: not "local", Folders.Count: > 0 });
        foreach (var name in installed.Select(skill => skill.Name).Distinct())
        {
            await api.CallAsync(new SkillsRemove(name, UninstallOnly: true), cancellationToken);
        }
    }
}
