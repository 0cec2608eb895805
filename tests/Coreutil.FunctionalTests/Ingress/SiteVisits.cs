using System.IO.Compression;
using System.Text;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>The settings of docs/reference/sites.md. Without what they add, a visit must pass as it does elsewhere.</summary>
internal static class SiteVisits
{
    private const string Login = "ann:open";
    private const string Header = "x-site";

    public static ProxyCommands Configure(string directory, int backendPort) => new(directory, backendPort, ["*.test"])
    {
        Compresses = true,
        Settings =
        {
            ["guard"] = new { users = Login, endpoints = new[] { $"127.0.0.1:{backendPort}" } },
            ["headers"] = new[] { new { name = Header, value = "on" } },
            ["hasAffinity"] = true,
        },
    };

    /// <summary>Makes the responses text, and leaves out the visits that probe a header of the settings.</summary>
    public static Visit[] Prepare(Visit[] visits) =>
    [
        .. from visit in visits
           where visit.Probe is not ("authorization" or "content-type" or "accept-ranges" or "content-md5" or "cache-control")
           select visit with { Response = visit.Response with { Headers = [("content-type", "text/plain"), .. visit.Response.Headers] } },
    ];

    /// <summary>Returns the visit as its client sends it. A password that reached the backend would count as a change.</summary>
    public static Visit WithLogin(Visit visit)
    {
        string login = $"Basic {Convert.ToBase64String(Encoding.ASCII.GetBytes(Login))}";
        return visit with { Headers = [("authorization", login), ("accept-encoding", visit.Cut < 0.5 ? "gzip" : "br"), .. visit.Headers] };
    }

    public static bool IsCompressed(RawMessage? response) => response?.ValuesOf("content-encoding") is ["gzip" or "br"];

    /// <summary>Returns the response without the effects of the settings. One that lacks the route's headers counts as none.</summary>
    public static RawMessage? Undo(RawMessage? response)
    {
        if (response?.ValuesOf(Header) is not ["on"] || response.ValuesOf("cache-control") is not ["private"])
        {
            return null;
        }

        var headers = response.Headers.Where(header => (header.Name.ToLowerInvariant(), header.Value)
            is not ((Header or "cache-control", _) or ("vary", "Accept-Encoding") or ("content-encoding", "gzip" or "br")));
        return response with { Headers = [.. headers], Body = IsCompressed(response) ? Decompress(response) : response.Body };
    }

    private static string Decompress(RawMessage response)
    {
        var packed = new MemoryStream(Encoding.Latin1.GetBytes(response.Body));
        using Stream unpacking = response.ValuesOf("content-encoding") is ["gzip"]
            ? new GZipStream(packed, CompressionMode.Decompress)
            : new BrotliStream(packed, CompressionMode.Decompress);
        using var plain = new MemoryStream();
        try
        {
            unpacking.CopyTo(plain);
        }
        catch (InvalidDataException) when (!response.IsComplete)
        {
            // The runtime refuses cut data, but the start of a response that broke off is judged too.
        }

        return Encoding.Latin1.GetString(plain.ToArray());
    }
}
