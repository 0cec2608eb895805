namespace Coreutil.Etcd.Api;

/// <summary>
/// coreutil's addition to a refresh with <c>prevValue</c>: the form names further keys and their values, counted from 0. They get the same
/// TTL, and share the syncs of the log. A server without the addition refreshes only the key of the path, and sends no header.
/// </summary>
public static class RefreshBatch
{
    public const int MostKeys = 128;

    /// <summary>Has one character for each further key: 1 if it was refreshed, and otherwise 0.</summary>
    public const string Header = "X-Etcd-Refreshed";

    public static string KeyField(int number) => $"x-key{number}";

    public static string ValueField(int number) => $"x-prevValue{number}";
}
