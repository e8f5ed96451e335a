using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>Lists the circle's repositories, followed by the unlisted projects that the circle's lessons name.</summary>
[Method("circle.repositories", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record CircleRepositories : IRequest<IReadOnlyList<CircleRepository>>;

/// <summary>Adds a repository to the circle, so that all members' coding agents share their work in it. Only a person can call this method.</summary>
/// <param name="Folder">The absolute path of a folder in a clone of the repository. Defaults to the caller's project folder.</param>
/// <param name="Separate">Whether to list it as a new project although it shares its history with a listed one, as a copy of a template does.</param>
[Method("circle.addRepository", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record CircleAddRepository([MaxLength(4096)] string? Folder = null, bool Separate = false) : IRequest<CircleRepository>;

/// <summary>Removes a repository from the circle, and returns the remaining ones. Text that was already shared stays shared.</summary>
/// <param name="Name">A project's name, or one of its addresses.</param>
[Method("circle.removeRepository", Allow.Owner, ResultText.Trusted)]
public sealed record CircleRemoveRepository([MaxLength(256)] string Name) : IRequest<IReadOnlyList<CircleRepository>>;

/// <summary>A repository of a circle.</summary>
/// <param name="Circle">The circle's name.</param>
/// <param name="Project">The name under which lessons are recorded. A linked fork has the name of its project.</param>
/// <param name="Address">The remote as "host/path", or "local:" and a hash. Null if the project has lessons in the circle, but is not listed.</param>
/// <param name="AddedBy">The name of the member that listed the repository, or null if it is not listed.</param>
public sealed record CircleRepository(string Circle, string Project, string? Address, string? AddedBy);
