using Hyperspace.Client.Api;

namespace Hyperspace.Tests;

/// <summary>A skill in a temporary folder.</summary>
internal sealed class TestSkill : IDisposable
{
    public TestSkill(string name, string description = "Deploys the shop to staging.", string body = "Follow the checklist.") =>
        With("SKILL.md", $"---\nname: {name}\ndescription: {description}\n---\n{body}\n");

    public string Folder { get; } = Directory.CreateTempSubdirectory("hyperspace-skill-").FullName;

    public SkillsAdd Add => new(Folder);

    public string this[string path] => Path.Combine(Folder, path);

    /// <summary>Writes a file. A file with a shebang line becomes executable.</summary>
    public TestSkill With(string path, string text)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(this[path])!);
        File.WriteAllText(this[path], text);
        if (text.StartsWith("#!", StringComparison.Ordinal) && !OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(this[path], File.GetUnixFileMode(this[path]) | UnixFileMode.UserExecute);
        }

        return this;
    }

    public void Dispose() => Directory.Delete(Folder, recursive: true);
}
