using System.Diagnostics;
using System.Net.Sockets;

namespace Coreutil.Tests;

/// <summary>Waits for work on other threads. The test fails if the work does not finish within a limit that is long enough for a busy machine.</summary>
internal static class Eventually
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(60);

    /// <summary>The timeout for the clients of tests. Their default of a few seconds is too short for a busy machine.</summary>
    public static TimeSpan Timeout => _patience;

    public static Task IsTrueAsync(Func<bool> isReached, string otherwise) => IsTrueAsync(isReached, () => otherwise);

    public static async Task IsTrueAsync(Func<bool> isReached, Func<string> otherwise)
    {
        long started = Stopwatch.GetTimestamp();
        while (!isReached())
        {
            Assert.True(Stopwatch.GetElapsedTime(started) < _patience, otherwise());
            await Task.Delay(1, TestContext.Current.CancellationToken);
        }
    }

    /// <summary>
    /// Waits until nothing listens on a Unix socket. A child process of another test holds a copy of a closed socket until it executes its
    /// program.
    /// </summary>
    public static Task RefusesAsync(string path)
    {
        return IsTrueAsync(IsRefused, $"{path} still accepts connections");

        bool IsRefused()
        {
            using var client = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified) { Blocking = false };
            var failure = Record.Exception(() => client.Connect(new UnixDomainSocketEndPoint(path)));
            return failure is SocketException { SocketErrorCode: SocketError.ConnectionRefused or SocketError.AddressNotAvailable };
        }
    }

    public static Task Soon(this Task task) => task.WaitAsync(_patience);

    public static Task<T> Soon<T>(this Task<T> task) => task.WaitAsync(_patience);

    public static Task<T> Soon<T>(this ValueTask<T> task) => task.AsTask().WaitAsync(_patience);
}
