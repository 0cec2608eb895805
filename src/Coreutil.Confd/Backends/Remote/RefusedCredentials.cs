using System.Collections.Immutable;
using Coreutil.Confd.Settings;
using Coreutil.Core.Files;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends.Remote;

/// <summary>Keeps refused credentials away from the server until it has forgotten them, or one of their files changes.</summary>
/// <param name="files">Those from which credentials are read while confd runs.</param>
/// <param name="isOneTime">confd may end before the pause does, so it promises no further attempt.</param>
internal sealed class RefusedCredentials(ImmutableArray<string> files, bool isOneTime, TimeProvider time)
{
    /// <summary>The pause doubles twice, so that a few hosts with the same login still leave the server a quiet time.</summary>
    private const int LargestFactor = 4;

    /// <summary>By default Vault forgets failed logins after 15 quiet minutes (its page "User lockout").</summary>
    private static readonly TimeSpan _pauseIfCounted = TimeSpan.FromMinutes(16);
    private static readonly TimeSpan _pauseIfUncounted = TimeSpan.FromSeconds(10);

    private volatile Hold? _hold;

    public bool AreHeld => FindHold() is not null;

    /// <summary>Makes the request, unless the credentials are held back.</summary>
    public async Task<T> GuardAsync<T>(Func<Task<T>> request)
    {
        if (FindHold() is { } hold)
        {
            throw Explain(hold);
        }

        try
        {
            var answer = await request();
            _hold = null;
            return answer;
        }
        catch (ConfdException failure) when (failure.Refusal is { } refusal)
        {
            throw Explain(Remember(refusal, failure));
        }
    }

    /// <summary>Remembers the refusal of a watch.</summary>
    public void Note(string reason) => Remember(CredentialRefusal.Uncounted, new(reason) { MayPass = true });

    private ConfdException Explain(Hold hold)
    {
        string next = $"confd tries these credentials again {GoDuration.Format(hold.Pause)} after their refusal, or at its next start";
        return new(isOneTime ? hold.Failure.Message : $"{hold.Failure.Message}. {next}", hold.Failure) { MayPass = hold.Failure.MayPass };
    }

    private static string ReadIfPossible(string file)
    {
        try
        {
            return TextFile.Read(file).Text;
        }
        catch (Exception unreadable) when (unreadable is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    private string ReadFiles() => string.Join('\0', files.Select(ReadIfPossible));

    private Hold? FindHold() =>
        _hold is { } hold && time.GetElapsedTime(hold.Start) < hold.Pause && hold.Files == ReadFiles() ? hold : null;

    /// <summary>Requests that were under way together count as one attempt.</summary>
    private Hold Remember(CredentialRefusal refusal, ConfdException failure)
    {
        if (FindHold() is { } present)
        {
            return present;
        }

        string contents = ReadFiles();
        int factor = _hold is { } last && last.Files == contents ? Math.Min(2 * last.Factor, LargestFactor) : 1;
        var pause = refusal == CredentialRefusal.Counted ? _pauseIfCounted : _pauseIfUncounted;
        return _hold = new(failure, time.GetTimestamp(), pause * factor, factor, contents);
    }

    private sealed record Hold(ConfdException Failure, long Start, TimeSpan Pause, int Factor, string Files);
}
