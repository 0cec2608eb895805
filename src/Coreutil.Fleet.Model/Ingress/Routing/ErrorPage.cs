using Coreutil.Core.Files;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Judges the secret of <c>RouteErrorPage=</c>. Everybody sees its value, so a wrong name must publish no password.</summary>
public static class ErrorPage
{
    /// <summary>Each ingress gets the page anew with each change of a route.</summary>
    private const int MostKiB = 256;

    /// <summary>Returns the page.</summary>
    /// <exception cref="InvalidDataException">The value is no page.</exception>
    public static string Parse(byte[] value)
    {
        if (value.Length > MostKiB * 1024)
        {
            throw new InvalidDataException($"the page has more than {MostKiB} KiB: load its images from another host");
        }

        string text = TextFile.DecodeWhole(value, "the page");
        return IsHtml(text) ? text : throw new InvalidDataException("all visitors would see it, so it must be HTML with <!DOCTYPE html>");
    }

    internal static bool IsHtml(string text) =>
        text.AsSpan().TrimStart().StartsWith('<') && text.Contains("<!DOCTYPE html", StringComparison.OrdinalIgnoreCase);
}
