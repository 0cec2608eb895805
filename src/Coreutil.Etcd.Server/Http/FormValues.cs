using System.Runtime.InteropServices;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Http;

/// <summary>Reads query and form parameters like Go's net/url. The body comes before the query, and the first of several equal names wins.</summary>
internal sealed class FormValues
{
    /// <summary>A body of millions of short parameters would take thirty times its size in memory.</summary>
    private const int MaximumParameters = 10_000;

    /// <summary>Null without parameters, as in most requests.</summary>
    private List<(string Name, ByteText Value)>? _values;

    /// <summary>The first error in the text, in Go's words. Null if there is none.</summary>
    public string? Failure { get; private set; }

    /// <summary>Reads the body, which may be empty, and then the query.</summary>
    public static FormValues Parse(ReadOnlySpan<byte> body, ReadOnlySpan<byte> query)
    {
        var form = new FormValues();
        form.Add(body);
        form.Add(query);
        return form;
    }

    /// <summary>The value of a name, or null.</summary>
    public string? this[string name] => Bytes(name)?.ToString();

    /// <summary>The values of a name that may be repeated.</summary>
    public IEnumerable<string> All(string name) =>
        _values?.Where(parameter => parameter.Name == name).Select(parameter => parameter.Value.ToString()) ?? [];

    public ByteText? Bytes(string name)
    {
        foreach (var parameter in CollectionsMarshal.AsSpan(_values))
        {
            if (parameter.Name == name)
            {
                return parameter.Value;
            }
        }

        return default(ByteText?);
    }

    private void Add(ReadOnlySpan<byte> text)
    {
        string? failure = null;
        foreach (var range in text.Split((byte)'&'))
        {
            var pair = text[range];
            if (pair.Contains((byte)';'))
            {
                // Like Go, keep the last error of this kind, and the first error of any other kind.
                failure = "invalid semicolon separator in query";
                continue;
            }

            if (pair.IsEmpty)
            {
                continue;
            }

            if (_values?.Count == MaximumParameters)
            {
                failure ??= $"a request has at most {MaximumParameters} parameters";
                break;
            }

            int equals = pair.IndexOf((byte)'=');
            if (GoUrl.TryUnescape(equals < 0 ? pair : pair[..equals], plusIsSpace: true, out var name, out string bad)
                && GoUrl.TryUnescape(equals < 0 ? [] : pair[(equals + 1)..], plusIsSpace: true, out var value, out bad))
            {
                _values ??= [];
                _values.Add((name.ToString(), value));
            }
            else
            {
                failure ??= bad;
            }
        }

        // An error in the body takes precedence over one in the query.
        Failure ??= failure;
    }
}
