using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Secrets;

namespace Coreutil.Fleet.Fetching;

/// <summary>The headers that the secret of <c>login=</c> stands for. They exist only in memory, and only during a download.</summary>
internal sealed class Login
{
    private readonly (string Name, string Value)[] _headers;

    private Login((string Name, string Value)[] headers) => _headers = headers;

    /// <summary>Returns null for an item without a login.</summary>
    public static async Task<Login?> ReadAsync(
        FetchItem item, Func<string, CancellationToken, Task<byte[]?>> read, CancellationToken cancel)
    {
        if (item.Login is not { } name)
        {
            return null;
        }

        byte[]? value;
        try
        {
            value = await read(name, cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            // A member may refuse a worker only because it has not yet seen the newest value.
            throw new FetchException($"cannot fetch {item}: {failure.Message}", isFinal: false, failure);
        }

        if (value is null)
        {
            throw FetchException.WrongLogin(item, $"the secret {name} is not set");
        }

        try
        {
            return new(Logins.ReadHeaders(name, value));
        }
        catch (InvalidDataException invalid)
        {
            throw FetchException.WrongLogin(item, invalid.Message);
        }
    }

    /// <summary>Replaces headers of the same names, because some servers also need a certain <c>Accept</c>.</summary>
    public void AddTo(HttpRequestMessage request)
    {
        foreach (var (name, value) in _headers)
        {
            request.Headers.Remove(name);
            request.Headers.TryAddWithoutValidation(name, value);
        }
    }
}
