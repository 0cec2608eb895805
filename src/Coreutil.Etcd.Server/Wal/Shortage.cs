namespace Coreutil.Etcd.Server.Wal;

/// <summary>Recognises the failures of a file operation that pass by themselves. .NET puts the errno unchanged into HResult.</summary>
internal static class Shortage
{
    /// <summary>ENOSPC and EDQUOT.</summary>
    public static bool IsOfSpace(Exception failure) => failure is IOException { HResult: 28 or 122 };

    /// <summary>ENFILE and EMFILE.</summary>
    public static bool IsOfDescriptors(Exception failure) => failure is IOException { HResult: 23 or 24 };

    public static bool IsAny(Exception failure) => IsOfSpace(failure) || IsOfDescriptors(failure);
}
