package org.apache.hadoop.io;

import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;

/** Shadows Hadoop's class of this name. With Kerberos, that needs Hadoop's native library to open a container's log. */
public class SecureIOUtils {
    public static FileInputStream openForRead(File file, String owner, String group) throws IOException {
        return new FileInputStream(file);
    }
}
