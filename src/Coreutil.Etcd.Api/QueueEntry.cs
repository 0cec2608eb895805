using System.Globalization;

namespace Coreutil.Etcd.Api;

/// <summary>The name that a POST gives to a key: a number of twenty digits, so that the names sort like the numbers.</summary>
public static class QueueEntry
{
    /// <summary>All names of entries sort before this text. No index gets so high, so a higher number is some other name.</summary>
    public const string End = "0001";

    private const int Digits = 20;

    public static string NameOf(ulong number) => number.ToString("D20", CultureInfo.InvariantCulture);

    /// <summary>The number in a name, or in the last component of a key. Null if a POST cannot have made that name.</summary>
    public static ulong? NumberOf(string key)
    {
        var name = key.AsSpan(key.LastIndexOf('/') + 1);
        bool fits = name.Length == Digits && name.SequenceCompareTo(End) < 0 && !name.ContainsAnyExceptInRange('0', '9');
        return fits ? ulong.Parse(name, CultureInfo.InvariantCulture) : null;
    }
}
