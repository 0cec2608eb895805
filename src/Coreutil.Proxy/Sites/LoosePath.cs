namespace Coreutil.Proxy.Sites;

/// <summary>
/// A path as the most tolerant program would read it. One program may serve both an open route and one with a password, and may take
/// <c>//ADMIN;x</c> for <c>/admin</c>.
/// </summary>
internal sealed class LoosePath
{
    private const int MostDecodings = 3;
    private readonly List<string> _segments = [];

    public LoosePath(string path)
    {
        for (int round = 0; round < MostDecodings; round++)
        {
            path = Uri.UnescapeDataString(path);
        }

        foreach (string segment in path.Split('/', '\\'))
        {
            string name = segment.Split(';', '?', '#', '\0')[0].Trim();
            MayLeadAnywhere |= name == "..";
            if (name.TrimEnd('.') is { Length: > 0 } bare)
            {
                _segments.Add(bare);
            }
        }
    }

    /// <summary>The path has <c>..</c>, whose result depends on what a program counts as a segment.</summary>
    public bool MayLeadAnywhere { get; }

    public bool StartsWith(LoosePath prefix) =>
        _segments.Take(prefix._segments.Count).SequenceEqual(prefix._segments, StringComparer.OrdinalIgnoreCase);
}
