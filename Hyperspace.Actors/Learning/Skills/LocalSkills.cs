using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Learning.Skills;

/// <summary>Finds the skills that the user installed without Hyperspace. They are never signed or stored. This type is not thread-safe.</summary>
internal sealed class LocalSkills(string self, IReadOnlyList<string> parents)
{
    private Dictionary<(string File, DateTime Written), Skill?> _known = [];

    /// <summary>Returns the valid skills outside some folders. Only changed files are read again.</summary>
    public IEnumerable<Skill> Scan(IEnumerable<string> excluded)
    {
        _known = parents
            .Where(FilePaths.IsReadableFolder)
            .SelectMany(parent => Directory.EnumerateDirectories(parent).Take(SkillLimits.MaxFiles))
            .Select(FilePaths.ResolveLinks)
            .Except(excluded)
            .Select(folder => Path.Combine(folder, SkillFormat.MainFile))
            .Where(File.Exists)
            .Select(file => (file, File.GetLastWriteTimeUtc(file)))
            .ToDictionary(key => key, key => _known.TryGetValue(key, out var skill) ? skill : Read(key.file));
        return _known.Values.OfType<Skill>().DistinctBy(skill => skill.Manifest);
    }

    private Skill? Read(string file)
    {
        try
        {
            if (SkillFolder.ReadFile(file, SkillFormat.MainFile) is not { } main)
            {
                return null;
            }

            return new Skill(SkillFormat.Describe([main]), Skill.Hash(file), self, Audience.Private) { Folder = Path.GetDirectoryName(file) };
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Another program's broken skill must not fail a search. Adding the folder shows the reason.
            return null;
        }
    }
}
