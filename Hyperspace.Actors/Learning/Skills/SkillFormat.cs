using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>A file of a skill.</summary>
/// <param name="Path">The relative path, with forward slashes.</param>
/// <param name="Bytes">The content.</param>
/// <param name="IsExecutable">Whether the file has the executable bit.</param>
public sealed record SkillFile(string Path, byte[] Bytes, bool IsExecutable = false)
{
    private const int BinaryProbeLength = 512;

    /// <summary>The file's entry in a manifest.</summary>
    public SkillEntry Entry { get; } =
        new()
        {
            Path = Path,
            Sha256 = ByteString.CopyFrom(SHA256.HashData(Bytes)),
            Size = (uint)Bytes.Length,
            IsExecutable = IsExecutable,
        };

    /// <summary>Whether the file is binary. A null character alone does not hide a script from a diff.</summary>
    public bool IsBinary => !System.Text.Unicode.Utf8.IsValid(Bytes) && ReadText().Take(BinaryProbeLength).Contains('\0');

    /// <summary>Decodes the content as UTF-8, or as its byte order mark specifies.</summary>
    public string ReadText()
    {
        using var reader = new StreamReader(new MemoryStream(Bytes));
        return reader.ReadToEnd();
    }
}

/// <summary>The rules for the content of a skill (https://agentskills.io/specification). This type does no I/O.</summary>
public static partial class SkillFormat
{
    /// <summary>The name of the file that describes a skill.</summary>
    public const string MainFile = "SKILL.md";

    private const int MaxPathBytes = 240;
    private const int MaxPortableDescriptionLength = 1024;
    private const int MaxPortableMainFileBytes = 40_000;

    private static readonly string[] InertFields = ["name", "description", "license", "compatibility", "metadata", "version", "author", "tags"];

    /// <summary>Returns the manifest of some files.</summary>
    /// <exception cref="SkillException">The files are not a valid skill.</exception>
    internal static SkillManifest Describe(IReadOnlyList<SkillFile> files)
    {
        var main = files.FirstOrDefault(file => file.Path == MainFile) ?? throw Invalid($"the folder has no {MainFile}. Pass the folder of one skill.");
        var fields = ReadFields(main.ReadText());
        var manifest = new SkillManifest
        {
            Name = fields.GetValueOrDefault("name", ""),
            Description = fields.GetValueOrDefault("description", ""),
            Files = { files.Select(file => file.Entry) },
        };
        if (Validate(manifest) is { } error)
        {
            throw Invalid(error);
        }

        return manifest;
    }

    /// <exception cref="SkillException">The main file has an unknown encoding, so its description would be shared as damaged text.</exception>
    internal static void RequireReadableMainFile(IReadOnlyList<SkillFile> files)
    {
        try
        {
            TextFile.Decode(files.FirstOrDefault(file => file.Path == MainFile)?.Bytes ?? [], MainFile);
        }
        catch (IOException e)
        {
            throw Invalid(e.Message);
        }
    }

    /// <summary>Returns the reason that a manifest is invalid, or null. Every manifest passes here, whether it comes from a folder or from a peer.</summary>
    internal static string? Validate(SkillManifest manifest)
    {
        // Some file systems ignore case.
        var paths = manifest.Files.ToLookup(file => file.Path, StringComparer.OrdinalIgnoreCase);
        bool Collides(string path) => paths[path].Count() > 1 || path.Index().Any(c => c.Item == '/' && paths.Contains(path[..c.Index]));
        if (!SafeName.IsMatch(manifest.Name) || !IsSafePath(manifest.Name))
        {
            return $"{MainFile} needs a 'name' of 1 to 64 letters, digits and hyphens.";
        }

        if (manifest.Description.Length is 0 or > SkillLimits.MaxDescriptionLength)
        {
            return $"{MainFile} needs a 'description' of 1 to {SkillLimits.MaxDescriptionLength} characters.";
        }

        if (manifest.Files.FirstOrDefault(file => !IsSafePath(file.Path) || file.Sha256.Length != SHA256.HashSizeInBytes) is { } unsafeFile)
        {
            return $"the path '{unsafeFile.Path}' leaves the folder, is too long or is not valid on every system. Rename the file.";
        }

        if (paths.FirstOrDefault(path => Collides(path.Key)) is { } twin)
        {
            return $"'{twin.Key}' differs from another path only in case. Rename the file.";
        }

        if (manifest.Files.MaxBy(file => file.Size) is { } largest)
        {
            return ValidateSize(largest.Path, largest.Size, manifest.Files.Sum(f => f.Size), paths.Count);
        }

        return "it has no files.";
    }

    internal static string? ValidateSize(string path, long bytes, long totalBytes, int count)
    {
        if (bytes > SkillLimits.MaxFileBytes)
        {
            return $"{path} has {bytes} bytes, and the maximum is {SkillLimits.MaxFileBytes}. Remove the file or link to it by URL.";
        }

        if (totalBytes > SkillLimits.MaxSkillBytes || count > SkillLimits.MaxFiles)
        {
            return $"it exceeds {SkillLimits.MaxSkillBytes} bytes or {SkillLimits.MaxFiles} files. Remove files.";
        }

        return null;
    }

    /// <summary>Returns the locations and kinds of the credentials in some files, without their values.</summary>
    internal static IEnumerable<string> FindCredentials(IEnumerable<SkillFile> files) =>
        from file in files
        let text = file.ReadText()
        let isBinaryFormat = file.IsBinary || file.Path.EndsWith(".pdf", StringComparison.Ordinal)
        let isMarkdown = file.Path.EndsWith(".md", StringComparison.Ordinal)
        from found in KeyStore.IsMatch(file.Path) ? [("private-key", 0, "")] : Redactor.FindCredentials(text)
        where !isBinaryFormat || found.Kind is "private-key" or "api-key"
        where found.Kind != "secret" || !(Reference.IsMatch(found.Value) || (isMarkdown && Label.IsMatch(text, found.Index)))
        where !Placeholder.IsMatch(found.Value)
        where !(isMarkdown && (SampleValue.IsMatch(found.Value) || SecretName.IsMatch(found.Value) || Elided.IsMatch(text, found.Index)))
        let line = text.AsSpan(0, found.Index).Count('\n') + 1
        select $"{file.Path}:{line} ({found.Kind})";

    /// <summary>
    /// Returns the part of a file that a client may execute or that grants permissions, or null if there is none. Only known kinds of documents and known
    /// fields count as inert.
    /// </summary>
    internal static SkillFile? GetExecutablePart(SkillFile file)
    {
        if (file.IsExecutable || file.Bytes is [(byte)'#', (byte)'!', ..] || !Document.IsMatch(file.Path))
        {
            return file;
        }

        if (file.Path != MainFile)
        {
            return null;
        }

        // Clients end the front matter at different places and repair invalid YAML, so a nested or quoted permission counts too.
        var text = file.ReadText();
        var header = FrontMatter.Match(text).Value;
        var grants = ReadFields(text).Keys.Except(InertFields).Any() || Permission.IsMatch(header);
        var commands = string.Concat(InlineCommand.Matches(text).Select(match => $"{match.Value}{match.Groups[1].Value}\n"));
        var part = grants ? header + commands : commands;
        return part.Length == 0 ? null : new SkillFile(file.Path, Encoding.UTF8.GetBytes(part));
    }

    /// <summary>Returns the ways in which clients will mishandle a skill.</summary>
    public static IEnumerable<string> GetWarnings(SkillManifest skill)
    {
        (bool Applies, string Text)[] rules =
        [
            (!StandardName.IsMatch(skill.Name), "Strict clients skip a name with anything but lowercase letters, digits and single hyphens."),
            (skill.Name.All(char.IsAsciiLetterOrDigit), "Codex shows its model only the name. Choose several words that say when to use the skill."),
            (
                skill.Description.Length > MaxPortableDescriptionLength,
                $"Clients truncate or reject a description of more than {MaxPortableDescriptionLength} characters."
            ),
            (skill.Description.Contains('\n', StringComparison.Ordinal), "Some clients read only the first line of the description."),
            (skill.Description.Contains("---", StringComparison.Ordinal), "Claude Code drops the part of the description before '---'."),
            (skill.Files.Any(f => f.Path.EndsWith("/" + MainFile, StringComparison.Ordinal)), "Codex and opencode list a nested SKILL.md as another skill."),
            (
                skill.Files.Any(f => f is { Path: MainFile, Size: > MaxPortableMainFileBytes }),
                "Codex and opencode truncate a long SKILL.md. Move text to reference files."
            ),
        ];
        return rules.Where(rule => rule.Applies).Select(rule => rule.Text);
    }

    internal static SkillException Invalid(string reason) => new(ErrorCodes.InvalidParams, "Invalid skill: " + reason);

    private static bool IsSafePath(string path) => Encoding.UTF8.GetByteCount(path) <= MaxPathBytes && !path.Split('/').Any(UnsafeSegment.IsMatch);

    // The event parser neither recurses nor expands aliases, so hostile YAML costs little.
    private static Dictionary<string, string> ReadFields(string text)
    {
        var header = FrontMatter.Match(text);
        if (!header.Success)
        {
            throw Invalid($"{MainFile} must start with YAML between two '---' lines.");
        }

        var parser = new Parser(new StringReader(header.Groups[1].Value));
        var fields = new Dictionary<string, string>();
        try
        {
            parser.Consume<StreamStart>();
            parser.Consume<DocumentStart>();
            parser.Consume<MappingStart>();
            while (!parser.TryConsume<MappingEnd>(out _))
            {
                var name = parser.Consume<Scalar>().Value;
                var value = parser.Accept<Scalar>(out var scalar) ? scalar.Value.Trim() : "";
                fields.Add(name, value);
                parser.SkipThisAndNestedEvents();
            }

            parser.Consume<DocumentEnd>();
            parser.Consume<StreamEnd>();
            return fields;
        }
        catch (Exception e) when (e is YamlException or ArgumentException or InvalidOperationException)
        {
            throw Invalid($"the front matter of {MainFile} is not a YAML mapping. {e.Message} Put a value that contains ': ' in quotes.");
        }
    }

    [GeneratedRegex(@"(?s)\A---[ \t]*\r?\n(.{0,16384}?\n)---[ \t]*(?:\r?\n|\z)")]
    private static partial Regex FrontMatter { get; }

    [GeneratedRegex(@"\A[A-Za-z0-9][A-Za-z0-9._-]{0,63}\z")]
    private static partial Regex SafeName { get; }

    [GeneratedRegex("^[a-z0-9]+(-[a-z0-9]+)*$")]
    private static partial Regex StandardName { get; }

    // These formats are binary, so no pattern finds their keys.
    [GeneratedRegex(@"(?i)\.(p12|pfx|jks|keystore|keytab|kdbx)$", RegexOptions.CultureInvariant)]
    private static partial Regex KeyStore { get; }

    // A slash command, a resource's name, the end of a bold label, or an option's description.
    [GeneratedRegex(
        """
            \G(?<!["'])
            ( (?<=[\n`]/[a-z]{1,16}:)[a-z-]+[\s`] | (?<=\barn:[\w:*-]{1,80}:secret:) | [A-Za-z]+[:.]?\*\*:?\s | (?<=`--[\w-]{1,40}`:\ )[A-Za-z]+\ [A-Za-z] )
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Label { get; }

    // A variable or function of a template or a shell, or a path of variables.
    [GeneratedRegex(@"^(\$[A-Za-z_]+\$$|%%[A-Za-z]$|%\w+\([A-Z_]+\)%$|@[a-z]+\(['"")]|\w{1,12}(/(\{[a-z-]+\}|\$[A-Z_]+))+(/[a-z]+)*/?$)")]
    private static partial Regex Reference { get; }

    // A word that marks the value as unreal and the name of a credential, or a prefix and a mask.
    [GeneratedRegex(
        """
            ^( (([a-z]{1,3}|v[0-9])[-_]){0,3} (your|example|dummy|fake|placeholder|change-?me)
               (([-_][a-z]{1,12}){0,3}[-_](key|token|secret|password|here))?
             | ([a-z]{2}[-_])?test([-_](key|token|secret|password))? | [\w-]{0,12}(x{8,}|X{8,}) )$
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Placeholder { get; }

    // The start of a value whose rest is left out, such as a JWT's header.
    [GeneratedRegex(@"\G([\w-]{1,20}|eyJhbGci\w{1,40})\.{3}(?=[\s""'`]|$)")]
    private static partial Regex Elided { get; }

    // The name of a secret, such as "db-password", in the place of its value.
    [GeneratedRegex("^([a-z]{2,12}[-_]){1,3}(password|secret|token|key)$")]
    private static partial Regex SecretName { get; }

    // A value that consists only of the words that documentation uses for a credential.
    [GeneratedRegex(
        @"(?i)^(my|your|test|example|dummy|changeme|super|wrong|actual|user|input|value|here|pass(word)?|secret|token|api|key|sk|pypi|postgres"
            + @"|abc|123(45?)?|456|_[0-9]|[\W_]){1,16}$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex SampleValue { get; }

    // Dot segments, Git's folder, and the characters, short names and device names of Windows.
    [GeneratedRegex("""(?i)^$|[. ]$|^\.git$|[\\:*?"<>|\p{Cc}\p{Cf}]|~[0-9]|^(con|prn|aux|nul|com[0-9]|lpt[0-9])(\.|$)""", RegexOptions.CultureInvariant)]
    private static partial Regex UnsafeSegment { get; }

    // Clients and build tools act on some documents because of their name or folder.
    [GeneratedRegex(
        @"(?i)^(?!(.*/)?(\.|(scripts|bin|hooks|commands|agents)/)|.*(/skill\.md|(requirements|constraints|cmakelists).*\.txt)$)"
            + @"(license|.*\.(md|txt|rst|csv|xsd|pdf|png|jpe?g|gif|webp|[ot]tf|woff2?))$",
        RegexOptions.CultureInvariant
    )]
    private static partial Regex Document { get; }

    [GeneratedRegex(@"(?i)(allowed.?tools|hooks|install)\W{0,3}:", RegexOptions.CultureInvariant)]
    private static partial Regex Permission { get; }

    // Claude Code runs !`command`, and a code block that is marked with !. Clients may disagree on a block's end, so all later text counts.
    [GeneratedRegex(@"(?s)(?:```|~~~) ?!.*|.?!(?=(`[^`]*`))")]
    private static partial Regex InlineCommand { get; }
}
