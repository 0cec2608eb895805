using Coreutil.Core.CommandLine;

namespace Coreutil.Fleetctl.Import;

/// <summary>The lines that an import prints. They name keys and paths, but no value.</summary>
internal static class ImportReport
{
    /// <summary>Gives each reason once, below its keys.</summary>
    public static IEnumerable<string> Explain(string label, IEnumerable<(string Key, string Text)> remarks) => remarks
        .GroupBy(remark => remark.Text, remark => remark.Key)
        .SelectMany(keys => (string[])[$"{label}: {string.Join(", ", keys.Distinct())}", $"  {keys.Key}"])
        .Select(line => string.Concat(line.Select(letter => char.IsControl(letter) ? '?' : letter)));

    public static IEnumerable<string> Summarize(ImportPlan plan, string home)
    {
        foreach (string path in plan.Files.Keys.Where(path => !Path.GetFileName(path).StartsWith('.')))
        {
            yield return $"Wrote {Show(path, home)}";
        }

        bool hasWrittenSecrets = plan.Secrets.Values.Any(plan.Files.ContainsKey);
        if (hasWrittenSecrets && plan.BuiltImages.Count > 0)
        {
            yield return "Add the line **/fleet-secrets to .dockerignore, so that no build copies your passwords into an image.";
        }

        yield return "Read the files, and then run:";
        foreach (var (name, path) in plan.Secrets)
        {
            yield return $"  fleetctl secret set {name} {Show(path, home)}";
        }

        if (plan is { BuiltImages.Count: > 0, WritesBuilds: false })
        {
            yield return "  docker compose build";
        }

        foreach (var (built, local) in plan.BuiltImages.Where(image => !plan.WritesBuilds && image.Key != image.Value))
        {
            yield return $"  docker tag {ShellWord.QuoteIfNeeded(built)} {ShellWord.QuoteIfNeeded(local)}";
        }

        yield return $"  fleetctl deploy --app {ShellWord.QuoteIfNeeded(plan.App)} {Show(plan.Directory, home)}";
    }

    public static string Show(string path, string home)
    {
        string relative = Path.GetRelativePath(home, path);
        return ShellWord.QuoteIfNeeded(relative is ['-', ..] or ['.', '.', '/', ..] ? path : relative);
    }
}
