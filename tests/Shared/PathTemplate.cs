namespace Coreutil.Tests.Shared;

/// <summary>A path such as <c>/units/{name}</c>, in which a part in braces stands for any value.</summary>
internal static class PathTemplate
{
    /// <summary>Ignores the query of both.</summary>
    public static bool Fits(string template, string path)
    {
        string[] own = template.Split('?')[0].Split('/');
        string[] other = path.Split('?')[0].Split('/');
        return own.Length == other.Length && own.Zip(other).All(pair => pair.First.StartsWith('{') || pair.First == pair.Second);
    }
}
