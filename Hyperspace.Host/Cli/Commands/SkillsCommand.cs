using System.CommandLine;
using Hyperspace.Actors.Configuration;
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
                .Runs(
                    async (cli, r) =>
                        await cli.PrintAsync(await InstallAsync(cli.Api, r with { Into = GetParents(cli) }, cli.Token), s => Print.Lines(Format(s)))
                ),
            new ApiCommand<SkillsFollow>("follow", "Keep the circle's approved skills installed and up to date.") { into }
                .With(r => r.Stop)
                .Runs((cli, r) => cli.ShowAsync(r with { Into = GetParents(cli) }, Format)),
            new ApiCommand<SkillsRemove>("remove", "Uninstall a skill, and delete your versions of it for everyone.").Shows(Format),
            new ApiCommand<SkillsRemove>("uninstall", "Delete a skill's installed files, except those that you edited.").Runs(
                (cli, r) => cli.ShowAsync(r with { UninstallOnly = true }, Format)
            ),
            Review("approve", "Approve a version for the circle and its followers.", skill => skill.Version),
            Review("takedown", "Erase all versions of a skill at every member.", skill => skill.Key),
        };

        IReadOnlyList<string>? GetParents(CommandContext cli) => cli.Get(into) is { } root ? KnownClients.GetSkillFolders(root.FullName).Installed : null;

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
    public static async Task<SkillInfo> InstallAsync(ApiClient client, SkillsInstall request, CancellationToken cancellationToken)
    {
        var (skill, diff) = await client.CallAsync(await new NameResolver(client, cancellationToken).ResolveAsync(request), cancellationToken);
        if (diff is null)
        {
            return skill;
        }

        await Terminal.Error.WriteLineAsync(Print.EscapeLines(diff));
        if (ApiClient.User != CallerKind.Person)
        {
            throw new CommandException($"The skill has executable content. {ApiCaller.PersonRequired}", Contracts.ErrorCodes.OperationDenied);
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

    private static Command Review(string decision, string description, Func<SkillInfo, string> getId)
    {
        var name = new Argument<string>("NAME") { Description = "The skill's name or version." };
        return new Command(decision, description + " Requires an admin.") { name }.Runs(async cli =>
        {
            // The manifest suffices, so that a skill with missing or invalid files can be taken down.
            var shared = (await cli.CallAsync(new SkillsList())).Skills.Where(skill => skill.Audience is not ("private" or "public"));
            var named = shared.Where(skill => skill.Name == cli.Get(name) || skill.Version.StartsWith(cli.Get(name), StringComparison.Ordinal));
            var ids = named.Where(skill => decision == "takedown" || !skill.Approved).Select(getId).Distinct().ToList();
            var result =
                ids.Count == 1
                    ? await cli.CallAsync(new LessonsReview(ids, decision))
                    : throw new CommandException($"{ids.Count} versions match. Nothing was changed. Pass a version from 'hyperspace skills list'.");
            var delivery = result.Waiting ? " Members receive the decision when they connect." : "";
            await cli.ReportAsync(result, $"Applied to {string.Join(", ", result.Circles)}.{delivery}");
        });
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
        string[] lines =
        [
            $"{skill.Name}  v{skill.Number} {string.Concat(skill.Version.Take(12))}  {skill.Audience}, {skill.Status}"
                + $"{(skill.Approved ? ", approved" : "")}  {PeerNames.Replace(skill.Author)}",
            Print.Shorten(skill.Description),
            .. skill.Folders.Select(folder => $"Installed in {folder}"),
            .. skill.Warnings.Select(warning => $"Warning: {warning}"),
        ];
        return string.Join("\n  ", lines.Select(Print.EscapeLine));
    }
}
