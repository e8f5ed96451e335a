using System.CommandLine;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace skills</c> commands.</summary>
internal static class SkillsCommand
{
    public static Command Create()
    {
        var yes = new Option<bool>("--yes", "-y") { Description = "Make the skill public without asking for confirmation." };
        var into = new Option<DirectoryInfo?>("--into")
        {
            Description = "Install for one project's folder (default: your home directory).",
            CustomParser = CommonOptions.ParseDirectory,
        };
        return new("skills", "Share Agent Skills, and install them for coding agents.")
        {
            new ApiCommand<SkillsAdd>("add", "Add a skill's folder, or a new version of it.") { yes }
                .Argument(r => r.Path, "FOLDER", "The folder that contains SKILL.md.", Values.FullPath)
                .Option(r => r.Examples, "--examples")
                .With(r => r.Audience, r => r.Replace)
                .Runs(AddAsync),
            new ApiCommand<SkillsList>("list", "List the skills of your circle and of this machine.").With(r => r.All).Shows(Format),
            new ApiCommand<SkillsShow>("show", "Print a file of a skill.").Argument(r => r.Name).Argument(r => r.File).Shows(PrintFile),
            new ApiCommand<SkillsInstall>("install", "Install a skill. Executable content needs your approval.") { into }
                .With(r => r.Approve)
                .Runs(InstallAndPrintAsync),
            new ApiCommand<SkillsFollow>("follow", "Keep the circle's approved skills installed and up to date.") { into }
                .With(r => r.Stop)
                .Runs(FollowAsync),
            new ApiCommand<SkillsRemove>("remove", "Uninstall a skill, and delete your versions of it for everyone.").Shows(Format),
            new ApiCommand<SkillsRemove>("uninstall", "Delete a skill's installed files, except those that you edited.").Runs(UninstallAsync),
            Review("approve", "Approve a version for the circle and its followers.", skill => skill.Version),
            Review("takedown", "Erase all versions of a skill at every member.", skill => skill.Key),
        };

        IReadOnlyList<string>? GetParents(CommandContext cli)
        {
            var root = cli.Get(into);
            return root is null ? null : KnownClients.GetSkillFolders(root.FullName).Installed;
        }

        async Task InstallAndPrintAsync(CommandContext cli, SkillsInstall request)
        {
            var installed = await InstallAsync(cli.Api, request with { Into = GetParents(cli) }, cli.Token);
            await cli.PrintAsync(installed, skill => Print.Lines(Format(skill)));
        }

        Task FollowAsync(CommandContext cli, SkillsFollow request) => cli.ShowAsync(request with { Into = GetParents(cli) }, Format);

        async Task AddAsync(CommandContext cli, SkillsAdd request)
        {
            if (request.Audience == "public" && !cli.Get(yes))
            {
                await Confirmation.ConfirmAsync("Anyone can read every file in the folder. Publish?", "Nothing was published.", "publish", cli.Token);
            }

            await cli.ShowAsync(request, Format);
        }
    }

    /// <summary>Installs a skill, after showing the user any content that needs approval.</summary>
    private static async Task<SkillInfo> InstallAsync(ApiClient client, SkillsInstall request, CancellationToken cancellationToken)
    {
        var resolved = await new NameResolver(client, cancellationToken).ResolveAsync(request);
        var (skill, diff) = await client.CallAsync(resolved, cancellationToken);
        if (diff is null)
        {
            return skill;
        }

        await Terminal.Error.WriteLineAsync(Print.EscapeLines(diff));
        if (ApiClient.User != CallerKind.Person)
        {
            throw new CommandException($"The skill has executable content. {ApiCaller.PersonRequired}", Contracts.ErrorCodes.OperationDenied);
        }

        if (request.Approve is not null && request.Approve != skill.Version)
        {
            throw CommandException.Usage($"'{request.Approve}' does not match the version's full hash. Nothing was installed. Pass --approve {skill.Version}.");
        }

        await Confirmation.ConfirmAsync(
            "Your agents may run this content. Install?",
            "Nothing was installed.",
            "install",
            cancellationToken,
            $"--approve {skill.Version}"
        );
        return await InstallAsync(client, request with { Approve = skill.Version }, cancellationToken);
    }

    private static Task UninstallAsync(CommandContext cli, SkillsRemove request) => cli.ShowAsync(request with { UninstallOnly = true }, Format);

    private static Command Review(string decision, string description, Func<SkillInfo, string> getId)
    {
        var name = new Argument<string>("NAME") { Description = "The skill's name or version." };
        var command = new Command(decision, description + " Requires an admin.") { name };
        return command.Runs(cli => ReviewAsync(cli, cli.Get(name), decision, getId));
    }

    private static async Task ReviewAsync(CommandContext cli, string name, string decision, Func<SkillInfo, string> getId)
    {
        // The manifest suffices, so that a skill with missing or invalid files can be taken down.
        var page = await cli.CallAsync(new SkillsList());
        var shared = page.Skills.Where(skill => skill.Audience is not ("private" or "public"));
        var named = shared.Where(skill => skill.Name == name || skill.Version.StartsWith(name, StringComparison.Ordinal));
        var ids = named.Where(skill => decision == "takedown" || !skill.Approved).Select(getId).Distinct().ToList();
        if (ids.Count != 1)
        {
            throw new CommandException($"{ids.Count} versions match. Nothing was changed. Pass a version from 'hyperspace skills list'.");
        }

        var result = await cli.CallAsync(new LessonsReview(ids, decision));
        var delivery = result.Waiting ? " Members receive the decision when they connect." : "";
        await cli.ReportAsync(result, $"Applied to {string.Join(", ", result.Circles)}.{delivery}");
    }

    private static void PrintFile(SkillContent shown)
    {
        Print.Lines($"{Format(shown.Skill)}\n  Key: {shown.Skill.Key}");
        Print.Lines($"  Read {shown.Skill.Evidence.Shown}x, helped {shown.Skill.Evidence.Helped}x, wrong {shown.Skill.Evidence.Failed}x");
        Print.Lines($"  Files: {string.Join(", ", shown.Files)}\n");
        Print.Verbatim(shown.Text ?? "The file is binary.");
    }

    private static string Format(SkillRemoval result) =>
        $"Removed from {string.Join(", ", result.Audiences.DefaultIfEmpty("this machine"))}."
        + string.Concat(result.Kept.Select(kept => $"\nKept your files in {kept}."));

    private static string Format(SkillPage page) =>
        string.Join('\n', page.Skills.Select(Format).DefaultIfEmpty("No skills yet. Add one with 'hyperspace skills add FOLDER'."))
        + string.Concat(page.Following.Select(circle => $"\nFollowing the skills of {circle}."));

    private static string Format(SkillInfo skill)
    {
        var shortVersion = string.Concat(skill.Version.Take(12));
        var approval = skill.Approved ? ", approved" : "";
        string[] lines =
        [
            $"{skill.Name}  v{skill.Number} {shortVersion}  {skill.Audience}, {skill.Status}{approval}  {PeerNames.Replace(skill.Author)}",
            Print.Shorten(skill.Description),
            .. skill.Folders.Select(folder => $"Installed in {folder}"),
            .. skill.Warnings.Select(warning => $"Warning: {warning}"),
        ];
        return string.Join("\n  ", lines.Select(Print.EscapeLine));
    }
}
