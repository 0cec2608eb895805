using System.Text;

namespace Coreutil.FunctionalTests.Ingress;

/// <summary>The visits of one seed: each byte value in each part, each well-known header, and random mixtures.</summary>
internal sealed class RandomVisits(int seed)
{
    private static readonly string[] _methods = ["GET", "GET", "HEAD", "POST", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"];
    private static readonly int[] _statuses = [200, 200, 200, 200, 201, 204, 302, 304, 404, 500];
    private static readonly int[] _bufferSizes = [3, 128, 1024, 4096, 8192, 16384, 32768];

    /// <summary>The low bytes of č, Ċ and Ġ are CR, LF and a space.</summary>
    private static readonly string[] _fragments =
        ["é", "€", "😀", "č", "Ċ", "Ġ", "\u0085", "\u2028", "%", "%2F", "%0d%0a", "%C3%A9", "%ff", "%00", "/../", "//", " ", ",", "\""];

    /// <summary>These are data only in HTTP/2. In HTTP/1.1 the sender itself would write another header or request.</summary>
    private static readonly string[] _lineBreaks = ["\r\nx-second: 1", "\nx-second: 1", " HTTP/1.1\r\nhost: h0.test\r\n\r\nGET /"];

    private static readonly string[] _knownHeaders = """
        accept accept-language accept-ranges age allow alpn alt-svc authorization cache-control close content-disposition content-encoding
        content-language content-location content-md5 content-range content-security-policy content-type etag expires forwarded from
        if-range last-modified link location max-forwards origin pragma priority proxy-authenticate proxy-authorization range referer
        request-id retry-after sec-fetch-mode set-cookie strict-transport-security traceparent upgrade-insecure-requests user-agent vary
        via warning www-authenticate x-forwarded-port
        """.Split(' ', '\n');

    private readonly Random _random = new(seed);
    private int _count;

    public Visit[] Create()
    {
        Visit[] visits = [.. Create(isHttp2: false), .. Create(isHttp2: true)];
        _random.Shuffle(visits);
        return visits;
    }

    private static Visit WithHeader(Visit visit, string name, string value) => visit.Part < Part.ReasonPhrase
        ? visit with { Headers = [.. visit.Headers, (name, value)] }
        : visit with { Response = visit.Response with { Headers = [.. visit.Response.Headers, (name, value)] } };

    private IEnumerable<Visit> Create(bool isHttp2)
    {
        foreach (var part in Enum.GetValues<Part>())
        {
            var bytes = Enumerable.Range(0, 256).Select(value => $"{(char)value}");
            var mixtures = Enumerable.Range(0, 30).Select(_ => Mixture());
            string[] lineBreaks = isHttp2 && part < Part.ReasonPhrase ? _lineBreaks : [];
            foreach (string probe in bytes.Concat(mixtures).Concat(lineBreaks))
            {
                yield return WithProbe(isHttp2, part, probe);
            }
        }

        foreach (string name in _knownHeaders)
        {
            foreach (var part in (Part[])[Part.HeaderName, Part.ResponseHeaderName])
            {
                yield return WithHeader(Ordinary(isHttp2) with { Part = part, Probe = name }, name, $"a{Mixture()}z");
                var once = WithHeader(Ordinary(isHttp2) with { Part = part, Probe = name }, name, "1");
                yield return WithHeader(once, name, "2");
            }
        }

        foreach (var mishap in _random.GetItems(Enum.GetValues<Mishap>(), 300))
        {
            yield return Ordinary(isHttp2) with { Mishap = mishap, Pause = TimeSpan.FromMilliseconds(_random.Next(10)) };
        }
    }

    private Visit WithProbe(bool isHttp2, Part part, string probe)
    {
        var visit = part == Part.Body ? Ordinary(isHttp2, "POST", probe) : Ordinary(isHttp2);
        visit = visit with { Part = part, Probe = probe };
        string text = $"x{probe}{new string('z', _random.Next(1, 200))}";
        return part switch
        {
            Part.Method => visit with { Method = $"X{probe}Z" },
            Part.Path => visit with { Target = $"/{text}{visit.Target}{Pick(["", "", "?a"])}" },
            Part.Query => visit with { Target = $"{visit.Target}?{text}" },
            Part.Host => visit with { Host = Pick([$"h0{probe}test", $"h0.test{probe}1", $"h0.test:1{probe}1"]) },
            Part.HeaderName or Part.ResponseHeaderName => WithHeader(visit, text, "1"),
            Part.HeaderValue or Part.ResponseHeaderValue => WithHeader(visit, "x-probe", text),
            Part.ReasonPhrase => visit with { Response = visit.Response with { FirstLine = visit.Response.FirstLine + text } },
            _ => visit,
        };
    }

    private Visit Ordinary(bool isHttp2, string? method = null, string endOfBody = "")
    {
        string marker = Visit.MarkerOf(++_count);
        method ??= Pick(_methods);
        bool hasBody = endOfBody != "" || (method.StartsWith('P') && _random.Next(4) > 0);
        string body = hasBody ? marker + Filling() + endOfBody : "";
        bool declaresBody = hasBody && (!isHttp2 || _random.Next(2) == 0);
        (string, string)[] framing = declaresBody ? [Framing(body, allowsChunks: !isHttp2)] : [];
        string answer = marker + Filling() + endOfBody;
        var response = new RawMessage($"HTTP/1.1 {Pick(_statuses)} R", [("x-marker", marker), Framing(answer, allowsChunks: true)], answer);
        return new(marker, isHttp2, response)
        {
            Method = method,
            Target = $"/{marker}",
            Headers = [("cookie", $"session={marker}"), .. framing],
            Body = body,
            Cut = _random.NextDouble(),
            Pause = TimeSpan.FromMilliseconds(_random.Next(30) == 0 ? _random.Next(20) : 0),
        };
    }

    private (string, string) Framing(string body, bool allowsChunks) =>
        allowsChunks && _random.Next(2) == 0 ? ("transfer-encoding", "chunked") : ("content-length", $"{body.Length}");

    /// <summary>Returns random bytes. Some make a body about as long as a usual buffer.</summary>
    private string Filling()
    {
        int length = _random.Next(10) == 0 ? Pick(_bufferSizes) - _random.Next(20) : _random.Next(100);
        byte[] bytes = new byte[Math.Max(0, length)];
        _random.NextBytes(bytes);
        return Encoding.Latin1.GetString(bytes);
    }

    private string Mixture()
    {
        string text = string.Concat(_random.GetItems(_fragments, _random.Next(1, 4)));
        return Encoding.Latin1.GetString(Encoding.UTF8.GetBytes(text));
    }

    private T Pick<T>(T[] choices) => choices[_random.Next(choices.Length)];
}
