namespace Coreutil.Confd.Templates;

/// <summary>The files that <c>include</c> can name, besides the definitions and partials.</summary>
/// <param name="Find">Returns the file of a name, or null if there is none. It throws <see cref="FunctionException"/> to refuse it.</param>
/// <param name="ComeFirst">A file has priority over a definition or partial with its name.</param>
internal sealed record IncludedFiles(Func<string, TemplateSource?> Find, bool ComeFirst);
