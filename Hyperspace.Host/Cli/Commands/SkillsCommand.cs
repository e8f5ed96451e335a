using System.CommandLine;
using Hyperspace.Actors.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace skills</c> commands.</summary>
internal static class SkillsCommand
{
    public static Command Create()
    {
        var name = new Argument<string>("NAME") { Description = "The skill's name, a version, or an ID from 'matrix search'." };
        var folder = new Argument<DirectoryInfo>("FOLDER") { Description = "The folder that contains SKILL.md.", CustomParser = CommonOptions.ParseDirectory };
        var file = new Argument<string>("FILE") { Description = "The file's path in the skill.", DefaultValueFactory = _ => "SKILL.md" };
        var audience = new Option<string?>("--audience") { Description = "Share with private, public or a circle (default: the project's circle)." };
        var examples = new Option<string[]>("--examples") { Description = "Accept a file whose credentials are only examples. Can be repeated." };
        var replace = new Option<bool>("--replace") { Description = "Also replace other members' versions with this name." };
        var yes = new Option<bool>("--yes", "-y") { Description = "Make the skill public without asking for confirmation." };
        var all = new Option<bool>("--all") { Description = "Include replaced versions." };
        var approve = new Option<string?>("--approve") { Description = "Approve the content of this version without a prompt." };
        var stop = new Option<bool>("--stop") { Description = "Stop following. Installed skills stay." };
        var into = new Option<DirectoryInfo?>("--into")
        {
            Description = "Install for one project's folder (default: your home directory).",
            CustomParser = CommonOptions.ParseDirectory,
        };
        return new("skills", "Share Agent Skills, and install them for coding agents.")
        {
            new Command("add", "Add a skill's folder, or a new version of it.") { folder, audience, examples, replace, yes }.WithTypedCall(
                async (parsed, client, ct) =>
                {
                    if (parsed.GetValue(audience) == "public" && !parsed.GetValue(yes))
                    {
                        await Confirmation.ConfirmAsync("Anyone can read every file in the folder. Publish?", "Nothing was published.", "publish", ct);
                    }

                    return await client.CallAsync(
                        new SkillsAdd(parsed.GetValue(folder)!.FullName, parsed.GetValue(audience), parsed.GetValue(examples), parsed.GetValue(replace)),
                        ct
                    );
                },
                Format
            ),
            new Command("list", "List the skills of your circle and of this machine.") { all }.WithTypedCall(
                (parsed, client, ct) => client.CallAsync(new SkillsList(parsed.GetValue(all)), ct),
                Format
            ),
            new Command("show", "Print a file of a skill.") { name, file }.WithTypedCall(
                (parsed, client, ct) => client.CallAsync(new SkillsShow(parsed.GetValue(name)!, parsed.GetValue(file)!), ct),
                shown =>
                    $"{Format(shown.Skill)}\n  Key: {shown.Skill.Key}\n"
                    + $"  Read {shown.Skill.Evidence.Shown}x, helped {shown.Skill.Evidence.Fixed}x, wrong {shown.Skill.Evidence.Failed}x\n"
                    + $"  Files: {string.Join(", ", shown.Files)}\n\n{shown.Text ?? "The file is binary."}"
            ),
            new Command("install", "Install a skill. Executable content needs your approval.") { name, approve, into }.WithTypedCall(
                (parsed, client, ct) => InstallAsync(client, new(parsed.GetValue(name)!, parsed.GetValue(approve), GetParents(parsed)), ct),
                Format
            ),
            new Command("follow", "Keep the circle's approved skills installed and up to date.") { stop, into }.WithTypedCall(
                (parsed, client, ct) => client.CallAsync(new SkillsFollow(null, parsed.GetValue(stop), GetParents(parsed)), ct),
                Format
            ),
            Remove("uninstall", "Delete a skill's installed files, except those that you edited."),
            Remove("remove", "Uninstall a skill, and delete your versions of it for everyone."),
            Review("approve", "Approve a version for the circle and its followers.", skill => skill.Version),
            Review("takedown", "Erase all versions of a skill at every member.", skill => skill.Key),
        };

        IReadOnlyList<string>? GetParents(ParseResult parsed) => parsed.GetValue(into) is { } root ? SkillFolders.Under(root.FullName).Installed : null;

        Command Remove(string verb, string description) =>
            new Command(verb, description) { name }.WithTypedCall(
                (parsed, client, ct) => client.CallAsync(new SkillsRemove(parsed.GetValue(name)!, UninstallOnly: verb == "uninstall"), ct),
                result =>
                    $"Removed from {string.Join(", ", result.Audiences.DefaultIfEmpty("this machine"))}."
                    + string.Concat(result.Kept.Select(kept => $"\nKept your files in {kept}."))
            );

        Command Review(string decision, string description, Func<SkillInfo, string> getId) =>
            new Command(decision, description + " Requires an admin.") { name }.WithTypedCall(
                async (parsed, client, ct) =>
                {
                    // The manifest suffices, so that a skill with missing or invalid files can be taken down.
                    var ids = (await client.CallAsync(new SkillsList(), ct))
                        .Skills.Where(s =>
                            s.Audience is not ("private" or "public")
                            && (s.Name == parsed.GetValue(name) || s.Version.StartsWith(parsed.GetValue(name)!, StringComparison.Ordinal))
                        )
                        .Where(skill => decision == "takedown" || !skill.Approved)
                        .Select(getId)
                        .Distinct()
                        .ToList();
                    return ids.Count == 1
                        ? await client.CallAsync(new LessonsReview(ids, decision), ct)
                        : throw new CommandException($"{ids.Count} versions match. Nothing was changed. Pass a version from 'hyperspace skills list'.");
                },
                result => $"Applied to {string.Join(", ", result.Circles)}.{(result.Waiting ? " Members receive the decision when they connect." : "")}"
            );
    }

    /// <summary>Installs a skill, after showing the user any content that needs approval.</summary>
    public static async Task<SkillInfo> InstallAsync(ApiClient client, SkillsInstall request, CancellationToken cancellationToken)
    {
        var (skill, diff) = await client.CallAsync(request, cancellationToken);
        if (diff is null)
        {
            return skill;
        }

        await Console.Error.WriteLineAsync(Print.EscapeLines(diff));
        await Confirmation.ConfirmAsync(
            "Your agents may run this content. Install?",
            "Nothing was installed.",
            "install",
            cancellationToken,
            $"--approve {skill.Version}"
        );
        return await InstallAsync(client, request with { Approve = skill.Version }, cancellationToken);
    }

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
